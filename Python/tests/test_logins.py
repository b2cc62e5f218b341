from pathlib import Path

import pytest

import magpie
from magpie._cluster import Cluster

# An ssh that runs the bridge on this machine, until its host begins to refuse.
SSH = """#!/bin/sh
cd "$(dirname "$0")"
case " $* " in *" -G "*) exit ;; esac
test -e refuses || exec client ssh-bridge
echo >> refuses
echo 'a@gate: Permission denied (password).' >&2
exit 255
"""


def test_an_executor_does_not_repeat_a_refused_login_at_once(
    client: magpie.Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "ssh").write_text(SSH)
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    cluster = Cluster("ssh://gate", {})
    assert cluster.slots()
    (tmp_path / "refuses").touch()
    for _ in range(3):
        with pytest.raises(magpie.ClientError, match="the next try is in"):
            cluster.run("list")
    assert (tmp_path / "refuses").read_text() == "\n"
