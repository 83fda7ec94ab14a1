"""`--command-config`, the security commands and `dev --secure`, as a user meets them."""

import base64
import contextlib
import http.server
import json
import os
import pty
import re
import select
import signal
import stat
import subprocess
import threading
import time
from pathlib import Path

import pytest

from Support.broker import Broker, binary, eventually, free_port, needletail

MODULES = "org.apache.kafka.common.security."
# Far above the test's own time limit: a command that retries instead of failing makes the test fail.
PATIENT = ("--request-timeout", "600000")
SETUP = {"cluster init", "cluster join"}
OFFLINE = {"start", "dev", "format", "cluster recover", "bench disk", "bench report"}
OFFLINE |= {"cluster token generate", "log dump", "log dismiss", "log truncate"}


def succeeds(*arguments, **options) -> str:
    done = needletail(*arguments, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


def fails(*arguments, code=1, **options) -> str:
    done = needletail(*arguments, **options)
    assert done.returncode == code, (done.stdout, done.stderr)
    return done.stderr


def objects(text: str) -> list[dict]:
    return [json.loads(line) for line in text.splitlines()]


def mode(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


class SecureDev:
    """`needletail dev --secure`, and commands against it."""

    def __init__(self, directory: Path, brokers: int = 1):
        self.directory, self.brokers = directory, brokers
        self.security = directory / "security"
        self.admin = self.security / "client.properties"
        self.out, self.err = directory.with_suffix(".out"), directory.with_suffix(".err")

    @contextlib.contextmanager
    def running(self):
        command = [binary(), "dev", "--secure", "--brokers", str(self.brokers), "--data", self.directory, "--port", "0"]
        command += ["--override", "log.dir.min.free.bytes=1048576", "--override", "offsets.topic.num.partitions=1"]
        command += ["--override", "transaction.state.log.num.partitions=1"]
        with open(self.out, "wb") as out, open(self.err, "wb") as err:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=err)

        def has_instructions():
            assert process.poll() is None, self.err.read_text()
            return "\ncurl " in self.out.read_text()

        try:
            eventually(has_instructions, 60, what="the instructions")
            self.ready = dict(re.findall(r"(\w+)=(\S+)", self.out.read_text().splitlines()[0]))
            yield self
        finally:
            process.send_signal(signal.SIGTERM)
            process.wait(60)

    def run(self, *arguments, **options) -> str:
        return succeeds(*arguments, "--command-config", self.admin, **options)

    def warns(self, *arguments) -> str:
        done = needletail(*arguments, "--command-config", self.admin)
        assert done.returncode == 0 and done.stderr.startswith("warning: "), done
        return done.stderr

    def refuses(self, *arguments, **options) -> str:
        return fails(*arguments, "--command-config", self.admin, **options)

    def properties(self, name: str, *lines: str) -> Path:
        path = self.directory.parent / f"{name}.properties"
        common = [f"bootstrap.servers={self.ready['kafka']}", "security.protocol=SASL_SSL"]
        common += ["sasl.mechanism=SCRAM-SHA-256", f"ssl.ca.location={self.security / 'ca.pem'}"]
        path.write_text("\n".join([*common, *lines]) + "\n")
        return path

    def login(self, name: str, password: str) -> tuple:
        return "--command-config", self.properties(name, f"sasl.username={name}", f"sasl.password={password}")

    def new_user(self, name: str) -> tuple:
        return self.login(name, self.run("user", "create", name, "--generate").strip())


@pytest.fixture(scope="module", autouse=True)
def clean_environment():
    with pytest.MonkeyPatch.context() as patch:
        for name in ("NEEDLETAIL_BOOTSTRAP", "NEEDLETAIL_COMMAND_CONFIG"):
            patch.delenv(name, raising=False)
        yield


@pytest.fixture(scope="module")
def dev(tmp_path_factory):
    with SecureDev(tmp_path_factory.mktemp("dev") / "it's dätä").running() as running:
        yield running


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    directory = tmp_path_factory.mktemp("certificates")
    (directory / "store.password").write_text("st\\ore\n")
    store = ("--pkcs12", "--password-file", directory / "store.password")
    succeeds("certificate", "ca", "--directory", directory)
    succeeds("certificate", "broker", "broker", "--host", "127.0.0.1", "--directory", directory)
    succeeds("certificate", "client", "carol", "--subject", "CN=carol,O=Example", *store, "--directory", directory)
    succeeds("certificate", "ca", "--subject", "CN=Other", "--directory", directory / "other")
    succeeds("certificate", "client", "mallory", "--directory", directory / "other")
    return directory


@pytest.fixture(scope="module")
def mixed(tmp_path_factory, certificates):
    """A broker without an authorizer that has plaintext, mutual TLS and SASL_PLAINTEXT listeners."""
    broker = Broker(tmp_path_factory.mktemp("mixed"))
    broker.ssl, broker.sasl, broker.zookeeper = (f"127.0.0.1:{free_port()}" for _ in range(3))
    broker.properties |= {
        "listeners": f"PLAINTEXT://{broker.bootstrap},SSL://{broker.ssl},SASL_PLAINTEXT://{broker.sasl}",
        "zookeeper.listeners": broker.zookeeper,
        "zookeeper.enforce.auth.enabled": "false",
        "ssl.keystore.location": certificates / "broker.keystore.pem",
        "ssl.truststore.location": certificates / "ca.pem",
        "listener.name.ssl.ssl.client.auth": "required",
        "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": (
            MODULES + r'plain.PlainLoginModule required user_dave="a\\\\n=#b\\\\";'
        ),
        "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": (
            MODULES + 'oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker"'
            ' unsecuredValidatorPrincipalClaimName="sub";'
        ),
    }
    yield broker.start()
    broker.kill()


@pytest.fixture
def config(tmp_path):
    def write(*lines, end="\n", encoding="utf-8"):
        path = tmp_path / "client.properties"
        path.write_bytes((end.join(lines) + end).encode(encoding))
        return "--command-config", path

    return write


# --- --command-config


def test_bench_compare_gives_each_side_its_own_credentials(dev: SecureDev, broker: Broker, topic: str) -> None:
    sides = ("--a", broker.bootstrap, "--b", dev.ready["kafka"], "--b-command-config", dev.admin)
    options = ("--rounds", "1", "--warmup-rounds", "0", "--no-sync", "--json", "-")
    workload = ("--", "--create-topic", "--delete-topic", "--topic", topic, "--records", "10")
    runs = objects(succeeds("bench", "compare", *sides, *options, *workload))[0]["runs"]
    assert [run["result"]["options"]["securityProtocol"] for run in runs] == ["PLAINTEXT", "SASL_SSL"]


def leaves(command, path=()):
    children = [child for child in command.get("subcommands", []) if child["commandName"] != "help"]
    if not children:
        yield " ".join(path), command
    for child in children:
        yield from leaves(child, (*path, child["commandName"]))


def test_every_command_that_connects_takes_command_config():
    commands = dict(leaves(json.loads(succeeds("--experimental-dump-help"))["command"]))
    without = {
        name
        for name, command in commands.items()
        if not any(n["name"] == "command-config" for a in command["arguments"] for n in a.get("names", []))
    }
    assert len(commands) > 50
    assert {name for name in without if not name.startswith(("certificate ", "profile "))} == OFFLINE | SETUP


def test_existing_commands_work_over_sasl_ssl(dev):
    dev.run("topic", "create", "works", "--partitions", "2")
    # Larger than the socket buffers and than one TLS batch.
    lines = "".join(f"{number:04}{'x' * 4000}\n" for number in range(2000))
    dev.run("produce", "works", "--batch-bytes", "900000", stdin=lines)
    assert sorted(dev.run("consume", "works").splitlines()) == lines.splitlines()
    assert len(dev.run("consume", "works", "--group", "works", "--count", "1").splitlines()) == 1
    assert "works" in dev.run("group", "lag", "works")
    assert dev.run("transaction", "list", "--json") == ""
    assert objects(dev.run("cluster", "status", "--json"))[0]["brokers"] == 1
    dev.run("cluster", "snapshot", "--http", dev.ready["http"])
    service = ("--zookeeper", dev.ready["zookeeper"])
    dev.run("znode", "create", "/works", "data", *service)
    assert dev.run("znode", "get", "/works", *service).strip() == "data"
    assert objects(dev.run("bench", "znode", "get", "--operations", "20", "--json", "-", *service))[0]["errors"] == {}
    result = objects(dev.run("bench", "end-to-end", "--create-topic", "--records", "200", "--json", "-"))[0]
    assert (result["recordsAcknowledged"], result["errors"]) == (200, {})


def test_the_command_line_takes_precedence_over_the_environment(dev, mixed, monkeypatch):
    dev.run("topic", "create", "precedence")
    monkeypatch.setenv("NEEDLETAIL_COMMAND_CONFIG", str(dev.admin))
    assert "precedence" in succeeds("topic", "list")
    monkeypatch.setenv("NEEDLETAIL_BOOTSTRAP", mixed.bootstrap)
    assert "does not use TLS" in fails("topic", "list")
    assert "precedence" in dev.run("topic", "list")
    assert "precedence" not in succeeds("topic", "list", "--command-config", "/dev/null")


def test_a_pipe_is_read_only_once(dev):
    dev.run("topic", "create", "piped")
    dev.run("produce", "piped", stdin="one\n")
    arguments = ("consume", "piped", "--group", "piped", "--command-config", "/dev/stdin")
    assert succeeds(*arguments, stdin=dev.admin.read_bytes()) == "one\n"


PLAIN = MODULES + "plain.PlainLoginModule required"
DIALECTS = {
    "java": [
        "security.protocol : SASL_PLAINTEXT",
        "sasl.mechanism PLAIN",
        f"sasl.jaas.config={PLAIN} \\",
        r'    username="d\u0061ve" password="a\\\\n=#b\\\\";',
        "acks=all",
    ],
    "librdkafka": [
        "security.protocol=ssl",
        "sasl.password=a\\n=#b\\",
        "sasl.username=dave",
        "sasl.mechanisms=plain",
        "security.protocol=sasl_plaintext",
        "sasl.kerberos.service.name=kafka",
    ],
}


@pytest.mark.parametrize("dialect", DIALECTS)
@pytest.mark.parametrize(("end", "encoding"), [("\n", "utf-8"), ("\r\n", "utf-8-sig"), ("\n", "latin-1")])
def test_each_dialect_has_its_own_escaping(mixed, config, dialect, end, encoding):
    option = config(f"bootstrap.servers={mixed.sasl}", "# für Dave", *DIALECTS[dialect], end=end, encoding=encoding)
    assert mixed.sasl in succeeds("cluster", "brokers", *option)


def inline(path: Path) -> str:
    return " \\\n    ".join(path.read_text().splitlines())


def test_client_certificates_in_every_form(mixed, certificates, config):
    ca, key, certificate, store = (certificates / name for name in ("ca.pem", "carol.key", "carol.pem", "carol.p12"))
    forms = [
        [f"ssl.ca.location={ca}", f"ssl.key.location={key}", f"ssl.certificate.location={certificate}"],
        [f"ssl.ca.pem={inline(ca)}", f"ssl.key.pem={inline(key)}", f"ssl.certificate.pem={inline(certificate)}"],
        [f"ssl.ca.location={ca}", f"ssl.keystore.location={store}", r"ssl.keystore.password=st\ore"],
        [f"ssl.truststore.location={ca}", f"ssl.keystore.location={store}", r"ssl.keystore.password=st\\ore"],
        [f"ssl.truststore.certificates={inline(ca)}", f"ssl.keystore.location={certificates / 'carol.keystore.pem'}"],
        ["enable.ssl.certificate.verification=false", f"ssl.keystore.location={certificates / 'carol.keystore.pem'}"],
    ]
    for lines in forms:
        assert mixed.ssl in succeeds("cluster", "brokers", "-b", mixed.ssl, *config("security.protocol=SSL", *lines))


@pytest.fixture(scope="module")
def token_endpoint():
    def encode(value):
        return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            form = self.rfile.read(int(self.headers["content-length"]))
            is_known = self.headers["authorization"] == "Basic " + base64.b64encode(b"app:s3cret").decode()
            claims = {"sub": "app", "iat": int(time.time()) - 10, "exp": int(time.time()) + 3600}
            granted = is_known and form == b"grant_type=client_credentials&scope=kafka"
            reply = {"access_token": f"{encode({'alg': 'none'})}.{encode(claims)}."}
            body = json.dumps(reply if granted else {"error": "invalid_client"}).encode()
            self.send_response(200 if granted else 401)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", free_port()), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/token"
        server.shutdown()


def test_oauth_tokens_come_from_the_token_endpoint(mixed, config, token_endpoint):
    common = [f"bootstrap.servers={mixed.sasl}", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER"]
    url = f"sasl.oauthbearer.token.endpoint.url={token_endpoint}"
    java = [
        f"sasl.login.callback.handler.class={MODULES}oauthbearer.OAuthBearerLoginCallbackHandler",
        f"sasl.jaas.config={MODULES}oauthbearer.OAuthBearerLoginModule required \\",
        '    clientId="app" clientSecret="s3cret" scope="kafka";',
    ]
    librdkafka = ["sasl.oauthbearer.method=oidc", "sasl.oauthbearer.client.id=app", "sasl.oauthbearer.scope=kafka"]
    unsecured = ["enable.sasl.oauthbearer.unsecure.jwt=true", "sasl.oauthbearer.config=principal=app scope=a,b"]
    for lines in ([url, *java], [url, *librdkafka, "sasl.oauthbearer.client.secret=s3cret"], unsecured):
        assert mixed.sasl in succeeds("cluster", "brokers", *config(*common, *lines))
    error = fails("topic", "list", *config(*common, url, *librdkafka, "sasl.oauthbearer.client.secret=hunter2"))
    assert "invalid_client" in error and "hunter2" not in error


SASL = ["security.protocol=SASL_SSL", "sasl.mechanism=PLAIN"]


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["security.protocol=TLS"], ":1: security.protocol: use PLAINTEXT, SSL"),
        (["SECURITY_PROTOCOL=SSL"], "write it as security.protocol"),
        (["security.protocol\uff1dSSL"], ":1: expected NAME=VALUE"),
        (['{"security.protocol": "SSL"}'], ":1: expected NAME=VALUE"),
        (["sasl.password=hunter2"], "needs SASL, but security.protocol is not set"),
        (["security.protocol=PLAINTEXT", "ssl.ca.location=ca.pem"], ":2: ssl.ca.location: this needs TLS"),
        (["security.protocol=SSL", "ssl.crl.location=crl.pem"], "ssl.crl.location: this security property is not"),
        (["security.protocol=SSL", "ssl.ca.location=/missing.pem"], ":2: ssl.ca.location: cannot read /missing.pem"),
        (["security.protocol=SASL_SSL", "sasl.mechanism=GSSAPI"], "Kerberos is not supported"),
        (["security.protocol=SASL_SSL"], "sasl.mechanism: it is not set"),
        ([*SASL, "sasl.username=a"], "PLAIN needs a password"),
        ([*SASL, "sasl.pasword=hunter2"], ":3: sasl.pasword: this security property is not supported"),
        ([*SASL, "sasl.passwordhunter2"], ":3: expected '=' after sasl.password"),
        ([*SASL, f'sasl.jaas.config={PLAIN} username="a" password="hunter2;'], "a quoted value is not closed"),
        ([*SASL, f'sasl.jaas.config={PLAIN} username="a" password="" hunter2="x";'], "only the options"),
        ([*SASL, "sasl.client.callback.handler.class=com.example.Handler"], "Java classes cannot be loaded"),
        (["-----BEGIN PRIVATE KEY-----", "hunter2"], "PEM text outside a property"),
    ],
)
def test_a_security_property_that_cannot_be_applied_is_an_error(mixed, config, lines, expected):
    error = fails("topic", "list", "-b", mixed.bootstrap, *config(*lines))
    assert expected in error and "hunter2" not in error


# --- Failures


COMMANDS = [("topic", "list"), ("group", "list"), ("produce", "t"), ("consume", "t"), ("bench", "produce")]


@pytest.mark.parametrize("command", COMMANDS, ids=" ".join)
def test_a_wrong_password_or_protocol_fails_at_once(dev, mixed, command):
    error = fails(*command, *PATIENT, *dev.login("admin", "hunter2"))
    assert "SCRAM-SHA-256 authentication failed" in error and "user 'admin'" in error and "hunter2" not in error
    error = fails(*command, *PATIENT, "-b", dev.ready["kafka"])
    assert "requires TLS" in error and "security.protocol=SASL_SSL" in error and "SCRAM-SHA-512" in error
    error = fails(*command, *PATIENT, "-b", mixed.sasl)
    assert "requires SASL" in error and "security.protocol=SASL_PLAINTEXT" in error
    assert "does not use TLS" in dev.refuses(*command, *PATIENT, "-b", mixed.bootstrap)


def test_tls_failures_name_their_cause(dev, mixed, certificates, config):
    def error(address, *lines):
        return fails("topic", "list", *PATIENT, "-b", address, *config("security.protocol=SSL", *lines))

    trust = f"ssl.ca.location={certificates / 'ca.pem'}"
    carol = f"ssl.keystore.location={certificates / 'carol.keystore.pem'}"
    mallory = f"ssl.keystore.location={certificates / 'other' / 'mallory.keystore.pem'}"
    by_name = mixed.ssl.replace("127.0.0.1", "localhost")
    assert "not issued by a CA in the trust store" in error(mixed.ssl, carol)
    assert "requires a client certificate" in error(mixed.ssl, trust)
    assert "does not trust the issuer" in error(mixed.ssl, trust, mallory)
    assert "expected localhost, found [127.0.0.1]" in error(by_name, trust, carol)
    assert "requires SASL" in error(dev.ready["kafka"], f"ssl.ca.location={dev.security / 'ca.pem'}")
    unchecked = config("security.protocol=SSL", trust, carol, "ssl.endpoint.identification.algorithm=none")
    succeeds("topic", "list", "-b", by_name, *unchecked)


def test_the_other_ports_explain_a_wrong_protocol(dev, mixed):
    assert "requires TLS" in fails("znode", "ls", "--zookeeper", dev.ready["zookeeper"], *PATIENT)
    assert "requires TLS" in fails("cluster", "snapshot", "--http", dev.ready["http"], *PATIENT)
    assert "zookeeper.ssl.client.enable=false" in dev.refuses("znode", "ls", "-z", mixed.zookeeper, *PATIENT)
    assert "does not use TLS" in dev.refuses("cluster", "snapshot", "--http", mixed.ready["http"], *PATIENT)
    wrong = dev.login("admin", "hunter2")
    assert "requires authentication" in fails("znode", "ls", "-z", dev.ready["zookeeper"], *wrong, *PATIENT)
    assert "check the credentials" in fails("cluster", "snapshot", "--http", dev.ready["http"], *wrong)


def test_a_password_goes_over_plain_http_only_on_request(mixed, config):
    snapshot = ("cluster", "snapshot", *config(*DIALECTS["librdkafka"]))
    assert f"--http {mixed.http}" in fails(*snapshot, "--http", mixed.ready["http"])
    succeeds(*snapshot, "--http", mixed.http)


def test_the_zookeeper_port_can_stay_plaintext(dev, mixed, config):
    changes = ("zookeeper.ssl.client.enable=false", "zookeeper.sasl.jaas.config=")
    option = config(*dev.admin.read_text().splitlines(), *changes)
    assert "zookeeper" in succeeds("znode", "ls", "-z", mixed.zookeeper, *option)


@pytest.fixture(scope="module")
def visitor(dev):
    """May describe the topic `guarded`, and nothing else."""
    dev.run("topic", "create", "guarded", "hidden")
    dev.run("produce", "guarded", stdin="secret\n")
    dev.run("acl", "add", "--user", "visitor", "--topic", "guarded", "--operation", "describe")
    return dev.new_user("visitor")


@pytest.mark.parametrize(
    "command",
    [
        "topic create new",
        "topic describe hidden",
        "topic alter guarded --config retention.ms=1",
        "topic delete guarded",
        "topic reassign guarded --replicas 1",
        "topic elect guarded",
        "produce guarded",
        "produce guarded --acks 1",
        "produce hidden",
        "consume guarded",
        "consume guarded --follow",
        "consume guarded --group g",
        "consume hidden",
        "group describe g",
        "group lag g",
        "group reset g --topic guarded --to earliest",
        "group delete g",
        "transaction describe t",
        "transaction list --hanging",
        "cluster status",
        "cluster quorum",
        "cluster cordon 1",
        "cluster rebalance",
        "bench produce --topic guarded --duration 10m",
        "bench consume --topic guarded",
        "bench consume --topic hidden",
        "user list",
        "user create eve --generate",
        "acl list",
        "acl add --user visitor --cluster --operation all",
        "client list",
        "client subscription list",
        "client subscription set all --metrics *",
        "quota list",
        "quota set --user visitor --producer-byte-rate 1GB",
    ],
)
def test_a_missing_permission_is_reported_at_once(visitor, command):
    error = fails(*command.split(), *visitor, *PATIENT, stdin="record\n")
    assert "_AUTHORIZATION_FAILED: permission denied" in error


# --- certificate


def test_certificates_verify_and_keys_are_private(certificates):
    for name, purpose in (("broker", "sslserver"), ("broker", "sslclient"), ("carol", "sslclient")):
        verify = ["openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", "ca.pem", f"{name}.pem"]
        subprocess.run(verify, cwd=certificates, check=True, capture_output=True)
    for name in ("ca.key", "broker.key", "broker.keystore.pem", "carol.p12"):
        assert mode(certificates / name) == 0o600


def test_certificate_show(certificates):
    broker, authority = objects(succeeds("certificate", "show", certificates / "broker.pem", "--json"))
    assert (broker["principal"], broker["hosts"], authority["authority"]) == ("User:CN=broker", ["127.0.0.1"], True)
    assert "(in 365 days)" in succeeds("certificate", "show", certificates / "broker.pem")
    store = ("certificate", "show", certificates / "carol.p12")
    assert "--password-file" in fails(*store)
    rules = ("--mapping-rules", "RULE:^CN=([^,]+).*$/$1/U")
    assert "User:CAROL\n" in succeeds(*store, *rules, "--password-file", certificates / "store.password")


def test_certificates_are_replaced_only_with_force(tmp_path):
    place = ("--directory", tmp_path)
    assert "run 'needletail certificate ca'" in fails("certificate", "client", "a", *place)
    succeeds("certificate", "ca", *place)
    (tmp_path / "a.keystore.pem").write_text("mine")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    assert "--force" in fails("certificate", "ca", *place)
    assert "--force" in fails("certificate", "client", "a", *place)
    fails("certificate", "client", "ca", "--force", *place, code=64)
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before
    succeeds("certificate", "client", "a", "--force", *place)
    assert mode(tmp_path / "a.keystore.pem") == 0o600


# --- user


def test_a_user_is_created_updated_and_deleted(dev, tmp_path):
    def can_log_in(password):
        return needletail("topic", "list", *dev.login("erin", password)).returncode == 0

    assert "--password-stdin" in dev.refuses("user", "create", "erin")
    assert "does not exist" in dev.refuses("user", "update", "erin", "--generate")
    assert "pä ss" not in dev.run("user", "create", "erin", "--password-stdin", "--iterations", "5000", stdin="pä ss\n")
    assert can_log_in("pä ss")
    assert "already exists" in dev.refuses("user", "create", "erin", "--generate")
    (tmp_path / "password").write_bytes(b"\xef\xbb\xbfsecond\r\n")
    dev.run("user", "update", "erin", "--password-file", tmp_path / "password")
    assert can_log_in("second") and not can_log_in("pä ss")
    credentials = [{"mechanism": f"SCRAM-SHA-{bits}", "iterations": 5000} for bits in (256, 512)]
    assert {"user": "erin", "credentials": credentials} in objects(dev.run("user", "list", "--json"))
    dev.run("user", "delete", "erin")
    assert not can_log_in("second") and "erin" not in dev.run("user", "list")
    assert "does not exist" in dev.warns("user", "delete", "erin")
    assert "--force" in dev.refuses("user", "delete", "admin")


def test_the_prompt_does_not_echo_the_password(dev):
    terminal, child = pty.openpty()
    command = [binary(), "user", "create", "frank", "--command-config", dev.admin]
    with subprocess.Popen(command, stdin=child, stdout=child, stderr=child) as process:
        shown = b""
        try:
            for prompt in (b"Password for frank: ", b"Repeat the password: ", b"created frank"):
                while prompt not in shown:
                    assert select.select([terminal], [], [], 30)[0], shown
                    shown += os.read(terminal, 1000)
                if prompt.endswith(b": "):
                    os.write(terminal, b"typed-secret\n")
            assert process.wait(30) == 0
        finally:
            process.kill()
            os.close(terminal)
            os.close(child)
    assert b"typed-secret" not in shown
    succeeds("topic", "list", *dev.login("frank", "typed-secret"))


def test_a_delegation_token_acts_as_its_owner_until_it_is_revoked(dev):
    (token,) = objects(dev.run("user", "token", "create", "--max-lifetime", "2d", "--renewer", "bob", "--json"))
    assert (token["owner"], token["maxAtMs"] - token["issuedAtMs"]) == ("User:admin", 2 * 86_400_000)
    entry = f'{MODULES}scram.ScramLoginModule required username="{token["id"]}" password="{token["secret"]}"'
    path = dev.properties("token", f'sasl.jaas.config={entry} tokenauth="true";')
    assert "admin" in succeeds("user", "list", "--command-config", path)
    assert "not with a token" in fails("user", "token", "create", "--command-config", path)
    listed = dev.run("user", "token", "list")
    assert token["id"] in listed and "User:bob" in listed and token["secret"] not in listed
    dev.run("user", "token", "renew", token["id"], "--for", "30h")
    assert objects(dev.run("user", "token", "list", "--json"))[0]["expiresAtMs"] > token["expiresAtMs"]
    dev.run("user", "token", "expire", token["id"])
    assert "authentication failed" in fails("user", "list", "--command-config", path)


# --- acl


def shell(dev: SecureDev, script: str) -> subprocess.CompletedProcess:
    """Runs printed commands, with the binary under test as `needletail`."""
    tools = dev.directory.parent / "bin"
    if not tools.exists():
        tools.mkdir()
        (tools / "needletail").symlink_to(Path(binary()).resolve())
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    environment["PATH"] = f"{tools}:{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-ec", script], env=environment, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, (done.stdout, done.stderr)
    return done


def test_the_producer_and_consumer_roles_suffice_and_are_removable(dev):
    grace = dev.new_user("grace")
    roles = ("--user", "grace", "--topic", "grace.", "--group", "grace.", "--prefixed", "--producer", "--consumer")
    assert dev.run("acl", "add", *roles, "--dry-run") != "" and dev.run("acl", "list", "--user", "grace") == ""
    added = objects(dev.run("acl", "add", *roles, "--json"))
    expected = [("TOPIC", name) for name in ("READ", "WRITE", "CREATE", "DESCRIBE")] + [("GROUP", "READ")]
    assert [(acl["resourceType"], acl["operation"]) for acl in added] == expected
    assert objects(dev.run("acl", "list", "--topic", "grace.x", "--group", "grace.y", "--json")) == added
    succeeds("produce", "grace.x", *grace, stdin="one\n")
    assert succeeds("consume", "grace.x", "--group", "grace.y", *grace) == "one\n"
    assert objects(dev.run("acl", "remove", *roles, "--json")) == added
    assert "permission denied" in fails("consume", "grace.x", *grace)


def test_remove_needs_a_target_and_spares_denials(dev):
    dev.run("acl", "add", "--user", "heidi", "--group", "a\x1b[2J", "--operation", "Read")
    dev.run("acl", "add", "--user", "heidi", "--group", "b", "--operation", "DESCRIBE_CONFIGS", "--deny")
    for filters in ((), ("--operation", "read"), ("--user", ""), ("--topic", "")):
        dev.refuses("acl", "remove", *filters, code=64)
    preview = dev.run("acl", "remove", "--all", "--dry-run")
    assert preview.count("User:heidi") == 2 and "\x1b" not in preview
    dev.run("acl", "remove", "--user", "heidi")
    assert [acl["permission"] for acl in objects(dev.run("acl", "list", "--user", "heidi", "--json"))] == ["DENY"]
    assert "--deny" in dev.warns("acl", "remove", "--user", "heidi")
    dev.run("acl", "remove", "--user", "heidi", "--deny")


@pytest.mark.parametrize(
    "arguments",
    [
        "--user a --topic t",
        "--user a --topic t --consumer",
        "--user a --topic t* --operation read",
        "--user a --topic * --prefixed --operation read",
        "--user a --group g --operation write",
        "--user a --topic t --operation read --host example.com",
        "--user User:a --topic t --operation read",
        "--principal a --topic t --operation read",
    ],
)
def test_an_acl_that_could_never_match_is_refused(dev, arguments):
    dev.refuses("acl", "add", *arguments.split(), code=64)


def test_check_agrees_with_the_broker_and_its_remedy_works(dev):
    ivan = dev.new_user("ivan")
    dev.run("topic", "create", "checked")

    def check(*more, user="ivan"):
        access = ("--user", user, "--topic", "checked", "--operation", "read", *more)
        done = needletail("acl", "check", *access, "--json", "--command-config", dev.admin)
        (verdict,) = objects(done.stdout)
        assert (done.returncode, done.stderr) == (0 if verdict["allowed"] else 1, "")
        return verdict

    def expect(allowed, reason):
        verdict = check("--host", "127.0.0.1")
        assert (verdict["allowed"], verdict["reason"]) == (allowed, reason)
        assert (needletail("consume", "checked", *ivan).returncode == 0) == allowed
        return verdict

    assert check(user="admin")["reason"] == "superUser"
    expect(False, "noACLs")
    dev.run("acl", "add", "--user", "ivan", "--topic", "checked", "--operation", "read", "--host", "10.0.0.7")
    expect(False, "noMatchingACL")
    assert check()["dependsOnHosts"] == ["10.0.0.7"]
    dev.run("acl", "add", "--user", "*", "--topic", "check", "--prefixed", "--operation", "all", "--deny")
    denied = expect(False, "acl")
    assert (denied["acl"]["resourceName"], len(denied["remedy"])) == ("check", 2)
    shell(dev, "\n".join(denied["remedy"]))
    assert expect(True, "acl")["acl"]["principal"] == "User:ivan"


def test_acl_commands_explain_a_cluster_without_an_authorizer(mixed):
    assert "authorizer.class.name" in fails("acl", "list", "-b", mixed.bootstrap)
    access = ("--user", "a", "--cluster", "--operation", "alter", "-b", mixed.bootstrap)
    assert "no authorizer" in succeeds("acl", "check", *access)


# --- quota


def test_quotas_are_set_listed_and_removed(dev):
    def quotas(*filters):
        return [(entry["entity"], entry["quotas"]) for entry in objects(dev.run("quota", "list", "--json", *filters))]

    dev.run("quota", "set", "--user", "judy", "--producer-byte-rate", "10MB", "--request-percentage", "12.5")
    dev.run("quota", "set", "--user", "judy", "--default-client-id", "--consumer-byte-rate", "1KiB")
    dev.run("quota", "set", "--address", "10.0.0.7", "--connection-creation-rate", "20")
    assert quotas("--user", "judy") == [
        ({"user": "judy"}, {"producer_byte_rate": 10_000_000, "request_percentage": 12.5}),
        ({"user": "judy", "client-id": None}, {"consumer_byte_rate": 1024}),
    ]
    assert re.search(r"judy +<default> +- +consumer_byte_rate +1024\n", dev.run("quota", "list"))
    dev.run("quota", "remove", "--user", "judy", "--producer-byte-rate")
    dev.run("quota", "remove", "--user", "judy", "--default-client-id")
    dev.run("quota", "remove", "--address", "10.0.0.7")
    assert quotas() == [({"user": "judy"}, {"request_percentage": 12.5})]
    assert "no such quota" in dev.warns("quota", "remove", "--default-address")
    for mistake in ("--producer-byte-rate 1", "--user a", "--default-address --producer-byte-rate 1"):
        dev.refuses("quota", "set", *mistake.split(), code=64)


# --- dev --secure


def test_the_printed_instructions_work(dev):
    lines = dev.out.read_text().splitlines()[1:]
    # Kafka's scripts are not installed. This one checks its arguments against the same cluster instead.
    stand_in = 'kafka-topics.sh() { needletail topic list --bootstrap "$2" "$3" "$4"; }'
    output = shell(dev, "\n".join([stand_in, *lines])).stdout
    assert f"broker 1 at {dev.ready['kafka']}" in output and "User:alice" in output


def test_secrets_stay_in_private_files(dev):
    secrets = [line.split("=")[1] for line in (dev.security / "secrets.properties").read_text().splitlines()]
    assert len(set(secrets)) == 3
    for secret in secrets:
        assert secret not in dev.out.read_text() + dev.err.read_text()
    private = [path for path in dev.security.iterdir() if not path.name.endswith("ca.pem")]
    assert {mode(path) for path in [*private, dev.directory / "broker-1.properties"]} == {0o600}


def test_a_secured_cluster_replicates_and_keeps_its_credentials(tmp_path):
    cluster = SecureDev(tmp_path / "cluster", brokers=3)
    with cluster.running():
        cluster.run("topic", "create", "kept", "--partitions", "3", "--config", "min.insync.replicas=3")
        cluster.run("produce", "kept", stdin="one\n")
    kept = {path: path.read_bytes() for path in cluster.security.glob("ca.*")}
    password = re.search(r"password=.*", cluster.admin.read_text()).group()
    with cluster.running():
        assert cluster.run("consume", "kept") == "one\n"
    assert len(kept) == 2 and {path: path.read_bytes() for path in kept} == kept
    assert password in cluster.admin.read_text()
    place = ("--data", cluster.directory, "--port", "0")
    assert "was created with --secure" in fails("dev", "--brokers", "3", *place)
    assert "--brokers 3" in fails("dev", "--secure", *place)


def test_a_plaintext_directory_is_not_secured_in_place(mixed):
    directory = mixed.log_dirs[0]
    assert "was created without --secure" in fails("dev", "--secure", "--data", directory, "--port", "0")
    assert not (directory / "security").exists()
