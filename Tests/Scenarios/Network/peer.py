"""Both ends of the connections that ForwardTests sends through `client forward`.

peer.py serve HOST PORT    in the task; the first line of a connection says what to do with it
peer.py CHECK PORT         on the client's machine; prints a result, or fails
"""

import contextlib
import hashlib
import os
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

MIB = 1 << 20
counts = {"flooded": 0, "heard": 0}


def pieces(link: socket.socket) -> Iterator[bytes]:
    return iter(lambda: link.recv(MIB), b"")


def answer(link: socket.socket) -> None:
    command = b"".join(iter(lambda: link.recv(1).strip(), b"")).decode()
    with link:
        if command == "echo":
            for piece in pieces(link):
                link.sendall(piece)
        elif command == "digest":
            link.sendall(hashlib.sha256(b"".join(pieces(link))).digest())
        elif command == "listen":
            link.shutdown(socket.SHUT_WR)
            counts["heard"] = sum(map(len, pieces(link)))
        elif command == "flood":
            counts["flooded"] = 0
            while True:
                link.sendall(bytes(MIB))
                counts["flooded"] += MIB
        elif command == "reset":
            link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        elif command == "exit":
            link.sendall(bytes(8 * MIB))
            link.shutdown(socket.SHUT_WR)
            link.recv(1)
            os._exit(0)
        else:
            link.sendall(str(counts.get(command, os.environ["MAGPIE_NODE_NAME"])).encode())


def serve(host: str, port: int) -> None:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    server = socket.create_server((host, port), family=family, backlog=128)
    print("listening", flush=True)
    while True:
        threading.Thread(target=answer, args=(server.accept()[0],), daemon=True).start()


def connect(command: str) -> socket.socket:
    link = socket.create_connection(("127.0.0.1", int(sys.argv[2])), timeout=300)
    link.sendall(f"{command}\n".encode())
    return link


def ask(command: str) -> str:
    with connect(command) as link:
        return b"".join(pieces(link)).decode()


def node() -> None:
    print(ask("node"))


def many() -> None:
    """All are open at once, and take turns in both directions as WebSockets do."""
    count = 120
    barrier = threading.Barrier(count, timeout=300)

    def talk(number: int) -> None:
        with connect("echo") as link, link.makefile("rb") as replies:
            for size in (1, 5, 40_000):
                message = bytes([number]) * size
                link.sendall(message)
                assert replies.read(size) == message
                barrier.wait()

    with ThreadPoolExecutor(count) as pool:
        list(pool.map(talk, range(count)))


def crowd() -> None:
    """Fills one client and then the task, through a second client whose port follows."""
    links: list[socket.socket] = []
    for port, limit in zip(sys.argv[2:], (200, 256), strict=True):
        sys.argv[2] = port
        with contextlib.suppress(ConnectionError):
            while len(links) <= limit:
                link = connect("echo")
                link.sendall(b"x")
                assert link.recv(1) == b"x"
                links.append(link)
        assert len(links) == limit, len(links)


def half_closed() -> None:
    data = os.urandom(8 * MIB)
    with connect("digest") as link:
        link.sendall(data)
        link.shutdown(socket.SHUT_WR)
        assert b"".join(pieces(link)) == hashlib.sha256(data).digest()
    with connect("listen") as link:
        assert link.recv(1) == b""
        link.sendall(data)
    while ask("heard") != str(len(data)):
        time.sleep(0.05)


def stalled() -> None:
    """A reader that takes nothing stops its writer, and nobody else."""
    # Each of the four connections on the way may fill the kernel's buffers at both its ends.
    settings = (Path(f"/proc/sys/net/ipv4/tcp_{side}mem").read_text() for side in "rw")
    buffered_max = 4 * sum(int(text.split()[-1]) for text in settings) + 16 * MIB
    with connect("flood") as link:
        link.recv(1)
        before, flooded = -1, 0
        while flooded != before or flooded == 0:
            time.sleep(0.5)
            before, flooded = flooded, int(ask("flooded"))
            assert flooded < buffered_max, flooded
        with link.makefile("rb") as rest:
            assert len(rest.read(flooded + 8 * MIB)) == flooded + 8 * MIB


def reset() -> None:
    try:
        reply = ask("reset")
    except ConnectionError:
        return
    sys.exit(f"the connection ended cleanly, with {reply!r}")


def last_words() -> None:
    """The task exits with its bytes still on their way."""
    with connect("exit") as link:
        link.shutdown(socket.SHUT_WR)
        assert sum(map(len, pieces(link))) == 8 * MIB


def as_user() -> None:
    """Connects to a host as a Unix user, and prints the node's name unless it is refused."""
    host, reply = sys.argv[3], b""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    os.setuid(int(sys.argv[4]))
    with socket.socket(family) as link, contextlib.suppress(ConnectionError):
        link.connect((host, int(sys.argv[2])))
        link.sendall(b"node\n")
        reply = b"".join(pieces(link))
    print(reply.decode())


checks: list[Callable[[], None]]
checks = [node, many, crowd, half_closed, stalled, reset, last_words, as_user]
if sys.argv[1] == "serve":
    serve(sys.argv[2], int(sys.argv[3]))
else:
    {check.__name__: check for check in checks}[sys.argv[1]]()
