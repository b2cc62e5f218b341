from pathlib import Path

import public_api

RELEASED = Path(__file__).parents[2] / "Tests/Compatibility/Released"


def test_every_released_name_and_parameter_still_exists():
    recordings = sorted(RELEASED.glob("*/python.txt"))
    assert recordings
    for recording in recordings:
        assert set(recording.read_text().splitlines()) - public_api.facts() == set(), recording
