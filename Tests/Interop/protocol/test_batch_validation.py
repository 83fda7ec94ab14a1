"""Unusual batches with a valid CRC are either rejected, or read alike by librdkafka and kafka-python."""

import gzip
import struct
import time

import lz4.frame
import pytest
import snappy
import zstandard
from kafka.codec import snappy_encode
from kafka.record.util import calc_crc32c, encode_varint

from Interop.protocol.test_forwarding import behind_a_balancer, brokers
from Support.broker import eventually
from Support.clients import isolated_reader
from Support.clients.clients import create_topic
from Support.clients.isolated_reader import Record
from Support.formats.segments import segment_files, written_batches
from Support.formats.wire import PRODUCE, Connection, produce_body, string

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
INVALID_TIMESTAMP, INVALID_RECORD = 32, 87
NOW = int(time.time() * 1000)
# Together more than one lz4 block.
VALUES = [b"first", b"0123456789" * 7000]


def varint(number):
    out = bytearray()
    encode_varint(number, out.append)
    return bytes(out)


def field(data):
    return varint(-1) if data is None else varint(len(data)) + data


def records(attributes=b"\0", offset=varint, key=b"\2k", header=b"\xc3\xa9"):
    return b"".join(
        field(attributes + varint(index) + offset(index) + key + field(value) + varint(1) + field(header) + field(None))
        for index, value in enumerate(VALUES)
    )


def batch(attributes, payload, max_timestamp=NOW + 1, count=2, base_offset=0, producer=(-1, -1, -1)):
    body = struct.pack(">hiqqqhii", attributes, count - 1, NOW, max_timestamp, *producer, count) + payload
    return struct.pack(">qiibI", base_offset, len(body) + 9, -1, 2, calc_crc32c(body)) + body


def lz4_frame(data, **options):
    return lz4.frame.compress(data, **{"block_linked": False, "store_size": False} | options)


def zstd_frame(window_log):
    """A frame with a content size and one raw block (RFC 8878, section 3.1.1)."""
    header = struct.pack("<IBBI", 0xFD2FB528, 0x80, window_log - 10 << 3, len(PLAIN))
    return header + (len(PLAIN) << 3 | 1).to_bytes(3, "little") + PLAIN


PLAIN = records()
COMPRESSORS = {GZIP: gzip.compress, SNAPPY: snappy_encode, LZ4: lz4_frame, ZSTD: zstandard.compress}
PACKED = {codec: compress(PLAIN) for codec, compress in COMPRESSORS.items()}
SKIPPABLE = struct.pack("<II", 0x184D2A50, 2) + b"xx"


def spliced(codec, start, end, data):
    return batch(codec, PACKED[codec][:start] + data + PACKED[codec][end:])


def stored_unchanged():
    return {f"codec {codec}": batch(codec, payload) for codec, payload in PACKED.items()} | {
        "uncompressed": batch(NONE, PLAIN),
        "raw snappy": batch(SNAPPY, snappy.compress(PLAIN)),
        "lz4 checksums": batch(LZ4, lz4_frame(PLAIN, store_size=True, block_checksum=True, content_checksum=True)),
        "lz4 4 MiB blocks": batch(LZ4, lz4_frame(PLAIN, block_size=lz4.frame.BLOCKSIZE_MAX4MB)),
        "zstd without size": batch(ZSTD, zstandard.ZstdCompressor(write_content_size=False).compress(PLAIN)),
        "zstd 128 MiB window": batch(ZSTD, zstd_frame(27)),
    }


def corrected():
    return {
        **{f"codec {c}, two frames": batch(c, pack(PLAIN[:99]) + pack(PLAIN[99:])) for c, pack in COMPRESSORS.items()},
        **{f"codec {c}, skippable first": batch(c, SKIPPABLE + PACKED[c]) for c in (LZ4, ZSTD)},
        **{f"codec {c}, skippable last": batch(c, PACKED[c] + SKIPPABLE) for c in (LZ4, ZSTD)},
        **{f"maxTimestamp {t}": batch(NONE, PLAIN, t) for t in (-1, NOW, NOW + 9)},
        "gzip file name": spliced(GZIP, 3, 10, b"\x08" + bytes(6) + b"name\0"),
        "xerial version 0": spliced(SNAPPY, 8, 16, bytes(8)),
        "xerial empty block": spliced(SNAPPY, 16, 16, b"\0\0\0\1\0"),
        "lz4 linked blocks": batch(LZ4, lz4_frame(PLAIN, block_linked=True)),
        "lz4 empty raw block": spliced(LZ4, 7, 7, b"\0\0\0\x80"),
        "lz4 empty compressed block": spliced(LZ4, 7, 7, b"\1\0\0\0\0"),
        "record attributes": batch(NONE, records(attributes=b"\x80")),
        "padded varint": batch(NONE, records(key=b"\x82\x80\0k")),
        "equal offsets": batch(NONE, records(offset=lambda _: b"\0")),
        "offsets with gaps": batch(LZ4, lz4_frame(records(offset=lambda index: varint(index * 9)))),
        "delete horizon": batch(LZ4 | 0x40, PACKED[LZ4]),
    }


def rejected():
    return {f"codec {c}, trailing bytes": batch(c, data + b"\0\0") for c, data in (PACKED | {NONE: PLAIN}).items()} | {
        "garbage": batch(NONE, b"\x7f" * 20),
        "no records": batch(NONE, b"", count=0),
        "too few records": batch(NONE, PLAIN, count=3),
        "too many records": batch(NONE, PLAIN, count=1),
        "control": batch(LZ4 | 0x20, PACKED[LZ4]),
        "base offset": batch(LZ4, PACKED[LZ4], base_offset=5),
        "varint of 33 bits": batch(NONE, records(key=b"\x82\x80\x80\x80\x10k")),
        "key length -2": batch(NONE, records(key=varint(-2))),
        "null header key": batch(NONE, records(header=None)),
        "zstd 256 MiB window": batch(ZSTD, zstd_frame(28)),
        "zstd block larger than window": batch(ZSTD, zstd_frame(10)),
    }


def check_stored(broker, topic, count):
    headers = written_batches(broker.partition_directory(topic), 2 * count)
    assert {(header.max_timestamp, header.attributes & ~0x17) for header in headers} == {(NOW + 1, 0)}
    expected = [Record(n, NOW + n % 2, b"k", VALUES[n % 2], [("é", None)]) for n in range(2 * count)]
    for client in isolated_reader.CLIENTS:
        assert isolated_reader.read(client, "read_uncommitted", broker.bootstrap, [topic])[topic] == expected


def produce_all(address, topic):
    accepted = stored_unchanged() | corrected()
    with Connection(address) as connection:
        for name, data in rejected().items():
            assert connection.produce(topic, 0, data)[0] == INVALID_RECORD, name
        assert connection.produce(topic, 0, batch(LZ4 | 0x08, PACKED[LZ4]))[0] == INVALID_TIMESTAMP
        for index, (name, data) in enumerate(accepted.items()):
            assert connection.produce(topic, 0, data) == (0, 2 * index), name
    return len(accepted)


def test_clients_read_every_accepted_batch(broker, topic):
    create_topic(broker.bootstrap, topic)
    check_stored(broker, topic, produce_all(broker.address, topic))
    log = segment_files(broker.partition_directory(topic))[0].read_bytes()
    assert [name for name, data in stored_unchanged().items() if data[16:] not in log] == []
    assert [name for name, data in corrected().items() if data[16:] in log] == []


def test_forwarded_batches_are_validated(make_ensemble):
    ensemble = make_ensemble(2, started=False, properties={"default.replication.factor": 1})
    balancer = behind_a_balancer(ensemble)
    try:
        eventually(lambda: all(len(brokers(s.bootstrap)) == 2 for s in ensemble.servers), 30, what="two brokers")
        create_topic(ensemble.servers[0].bootstrap, "t")
        for server in ensemble.servers:
            with Connection(server.address) as connection:
                eventually(lambda: connection.produce("t", 0, b"x")[0] == INVALID_RECORD, 30, what="the topic")
        other, leader = sorted(ensemble.servers, key=lambda server: (server.log_dirs[0] / "t-0").exists())
        check_stored(leader, "t", produce_all(other.address, "t"))
    finally:
        balancer.close()


@pytest.mark.parametrize("linked", [False, True], ids=["in place", "rebuilt"])
def test_the_first_batch_of_a_transaction_is_validated(broker, topic, linked):
    create_topic(broker.bootstrap, topic)
    with Connection(broker.address) as connection:

        def init_producer_id():
            connection.ask(10, 1, string(topic) + b"\1")  # FindCoordinator
            _, error, *producer = struct.unpack(">ihqh", connection.ask(22, 0, string(topic) + b"\0\1\0\0"))
            return error == 0 and producer

        producer = eventually(init_producer_id, 30)
        add_partitions = string(topic) + struct.pack(">qhi", *producer, 1) + string(topic) + struct.pack(">ii", 1, 0)
        assert connection.ask(24, 0, add_partitions).endswith(b"\0\0")
        for payload, error in ((PLAIN[:-1], INVALID_RECORD), (PLAIN, 0)):
            data = batch(LZ4 | 0x50, lz4_frame(payload, block_linked=linked), -1, producer=(*producer, 0))
            response = connection.ask(PRODUCE, 7, produce_body(topic, 0, data, transactional_id=topic))
            assert struct.unpack_from(">h", response, 14 + len(topic)) == (error,)
        check_stored(broker, topic, 1)
        assert connection.ask(26, 0, string(topic) + struct.pack(">qh?", *producer, True)).endswith(b"\0\0")  # EndTxn
