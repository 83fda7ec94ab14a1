"""Key sets and the broker's own token, from an identity provider on loopback."""

import ssl
import struct
from contextlib import closing

import pytest

from Support.broker import Broker, eventually, needletail
from Support.cluster import Cluster, logged, refused_start
from Support.formats.wire import Connection
from Support.servers.certificates import Authority
from Support.servers.identity_provider import AUDIENCE, CLIENT_ID, CLIENT_SECRET, ISSUER, IdentityProvider, SigningKey

MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"


def oauth(provider):
    return {
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
        "sasl.mechanism.controller.protocol": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"{provider.url}/jwks",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": 300,
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.token.endpoint.url": f"{provider.url}/token",
        "sasl.oauthbearer.client.credentials.client.id": CLIENT_ID,
        "sasl.oauthbearer.client.credentials.client.secret": CLIENT_SECRET,
        "sasl.oauthbearer.scope": "cluster",
        "connection.failed.authentication.delay.ms": 0,
    }


def accepts(server, token):
    """SaslHandshake v1, then SaslAuthenticate v0, whose response is empty after a good token."""
    message = f"n,,\x01auth=Bearer {token}\x01\x01".encode()
    with closing(Connection(("127.0.0.1", server.port)).socket) as connection, connection.makefile("rb") as responses:
        for key, version, body in ((17, 1, b"\0\x0bOAUTHBEARER"), (36, 0, struct.pack(">i", len(message)) + message)):
            connection.sendall(struct.pack(">ihhih", 10 + len(body), key, version, 1, 0) + body)
            response = responses.read(struct.unpack(">i", responses.read(4))[0])
    return response[4:6] == b"\0\0" and response.endswith(bytes(4))


@pytest.fixture
def provider(tmp_path):
    with closing(IdentityProvider(tmp_path)) as provider:
        yield provider


@pytest.fixture
def server(tmp_path, provider):
    server = Broker(tmp_path / "broker", oauth(provider))
    yield server
    server.kill()


def test_brokers_form_a_quorum_with_tokens_and_refresh_them(tmp_path, provider):
    provider.token_lifetime = 1
    with closing(Cluster(tmp_path, 3, oauth(provider))) as cluster:
        cluster.format()
        assert provider.requests == []
        cluster.start().wait_ready()
        assert ("/token", "grant_type=client_credentials&scope=cluster") in provider.requests
        assert provider.count("/jwks") == 3
        eventually(lambda: provider.count("/token") > 3, what="a refresh")
        provider.forced = (503, b"")
        first = cluster.servers[0]
        eventually(lambda: logged(first, "Could not refresh the OAuth token", "503"), what="a warning")
        assert not logged(first, CLIENT_SECRET) and not logged(first, "eyJ")


def test_an_unknown_key_causes_one_prompt_refresh(tmp_path, provider, server):
    server.start()
    old, new = provider.keys[0], SigningKey(tmp_path, "second", "RS256")
    assert accepts(server, old.token("alice"))
    provider.keys = [new]
    token = new.token("alice")
    eventually(lambda: accepts(server, token), what="the new key")
    retired = old.token("alice")
    assert not any(accepts(server, retired) for _ in range(30))
    assert provider.count("/jwks") <= 3


def test_the_keys_follow_a_file(tmp_path, provider, server):
    file, old = tmp_path / "keys.json", provider.keys[0].token("alice")
    file.write_bytes(provider.key_set())
    server.properties["sasl.oauthbearer.jwks.endpoint.url"] = f"file:{file}"
    assert needletail("config", "check", server.write_properties()).returncode == 0
    assert accepts(server.start(), old)
    provider.keys = [SigningKey(tmp_path, "first")]
    new = provider.keys[0].token("alice")
    file.write_bytes(provider.key_set())
    eventually(lambda: accepts(server, new), what="another key under the same id")
    assert not accepts(server, old)
    file.write_text('{"keys":[]}')
    eventually(lambda: logged(server, "every token is refused"), what="the empty set")
    assert not accepts(server, new)
    assert needletail("config", "check", server.write_properties()).returncode == 1


def test_the_keys_survive_failed_refreshes(tmp_path, provider, server):
    server.properties["sasl.oauthbearer.jwks.endpoint.refresh.ms"] = 100
    server.start()
    token = provider.keys[0].token("alice")
    for forced, reason in (
        ((500, b""), "status 500"),
        ((200, b"<html>"), "not a JSON"),
    ):
        provider.forced = forced
        eventually(lambda reason=reason: logged(server, "previous keys stay in use", reason), what=reason)
        assert accepts(server, token)
    provider.keys, provider.forced = [SigningKey(tmp_path, "second")], None
    eventually(lambda: logged(server, "Loaded the OAuth key set", "keys=second"), what="the new key set")
    assert not accepts(server, token)


@pytest.mark.parametrize(
    ("forced", "reason"),
    [((404, b""), "status 404"), ((302, b""), "status 302"), ((200, bytes(1100_000)), "too large")],
    ids=["missing", "redirect", "large"],
)
def test_the_start_fails_without_a_key_set(provider, server, forced, reason):
    provider.forced = forced
    log = refused_start(server)
    assert "sasl.oauthbearer.jwks.endpoint.url" in log and reason in log


def test_the_start_fails_if_the_provider_is_down(provider, server):
    provider.close()
    assert "Connection refused" in refused_start(server)


def test_the_start_fails_with_a_wrong_client_secret(server):
    server.properties["sasl.oauthbearer.client.credentials.client.secret"] = "guess"
    assert "status 401 (invalid_client)" in refused_start(server)


@pytest.mark.parametrize(
    ("hosts", "is_trusted", "problem"),
    [("IP:127.0.0.1", True, None), ("IP:127.0.0.1", False, "issuer"), ("DNS:other.example", True, "not match")],
)
def test_https_verifies_the_provider(tmp_path, hosts, is_trusted, problem):
    authority = Authority(tmp_path / "ca")
    identity = authority.issue("provider", hosts)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(identity.certificate, identity.key)
    with closing(IdentityProvider(tmp_path, context)) as provider:
        provider.sends_length = False
        server = Broker(tmp_path / "broker", oauth(provider))
        trust = f'ssl.truststore.location="{authority.certificate}"' if is_trusted else ""
        server.properties["listener.name.plaintext.oauthbearer.sasl.jaas.config"] = f"{MODULE} {trust};"
        try:
            if problem:
                log = refused_start(server)
                assert "certificate was rejected" in log and problem in log and provider.requests == []
            else:
                assert accepts(server.start(), provider.keys[0].token("alice"))
        finally:
            server.kill()
