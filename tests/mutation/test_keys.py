"""The keys and the short code of the web interface."""

from coreto.web.server.access_keys import CODE_CHARACTERS, CODE_LETTERS, KEY_BYTES, Keys


def test_chat_access_code_is_case_insensitive():
    keys = Keys(code="abc234")
    assert [keys.is_code(typed) for typed in ("abc234", "ABC234", "abc23", "abc235", "")] == [True] * 2 + [False] * 3


def test_generated_keys_and_access_codes_have_the_configured_length():
    keys = Keys()
    assert len(keys.teach) * 6 // 8 == KEY_BYTES
    assert len(keys.code) == CODE_CHARACTERS
    assert set(keys.code) <= set(CODE_LETTERS)
