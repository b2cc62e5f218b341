"""small_files.py DIR COUNT: writes files with 1 to 7 KiB of random text, 100 to a folder."""

import os
import sys
from pathlib import Path

for number in range(int(sys.argv[2])):
    folder = Path(sys.argv[1], str(number // 100))
    folder.mkdir(exist_ok=True)
    # Hex digits, so that the text compresses to about half.
    (folder / str(number)).write_text(os.urandom(512 + number * 997 % 3072).hex())
