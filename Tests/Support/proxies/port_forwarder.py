"""Publishes ports as a container engine does.

Usage: port_forwarder.py LOCAL_HOST:LOCAL_PORT:HOST:PORT...
"""

import asyncio
import sys
from contextlib import suppress


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
    writer.close()


async def publish(rule: str) -> asyncio.Server:
    local_host, local_port, host, port = rule.split(":")

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            remote_reader, remote_writer = await asyncio.open_connection(host, int(port))
        except OSError:
            return writer.close()
        await asyncio.gather(copy(reader, remote_writer), copy(remote_reader, writer))

    return await asyncio.start_server(forward, local_host, int(local_port))


async def main() -> None:
    servers = [await publish(rule) for rule in sys.argv[1:]]
    print("listening", flush=True)
    await asyncio.gather(*(server.serve_forever() for server in servers))


if __name__ == "__main__":
    asyncio.run(main())
