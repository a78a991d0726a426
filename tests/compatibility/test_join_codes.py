"""Join codes are kept in key files and in people's notes, so each form must give the same key in every release."""

import pytest

from coreto.launcher.data.key_file import KEY_FILE, own_key
from coreto.net.security import KeyCodeError, make_key, read_code
from coreto.store.files import write_whole

PUBLIC_KEYS = {
    "3p23zn6v2mo76k3tewjipcnd3j6faktexwej54fjfrqp5crpe7aowxac": b"Oo3d(OU]lSp2V.2f?G<*3!{GZ+:=6=TCpD$y#f>-",
    "jspbbwecllbon6cjjygvop27ktsfnuk3": b"7l!iFj!O:DekykFzFjMiNjDSX)6rrv).mSnB*hP9",
}
"""Codes that 0.3.0 and 0.4.0 made for this test."""


@pytest.mark.parametrize("code", PUBLIC_KEYS)
def test_key_file_from_an_old_release_gives_the_same_public_key_and_join_code(tmp_path, code):
    write_whole(tmp_path / KEY_FILE, f"{code}\n".encode())
    assert (own_key(tmp_path).public, own_key(tmp_path).code) == (PUBLIC_KEYS[code], code)


@pytest.mark.parametrize("code", PUBLIC_KEYS)
def test_truncated_or_mistyped_join_code_is_refused(code):
    cut = [code[:end] for end in range(len(code))]
    mistyped = [code[:place] + "ab"[code[place] == "a"] + code[place + 1 :] for place in range(len(code))]
    for wrong in (*cut, *mistyped):
        with pytest.raises(KeyCodeError):
            read_code(wrong)


def test_new_join_code_has_32_characters():
    key = make_key()
    assert (len(key.code), read_code(key.code)) == (32, key)
