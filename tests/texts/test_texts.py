"""Translated texts, and the choice of the language."""

import re
from string import Formatter

import msgspec
import pytest

from coreto import texts
from coreto.texts import LANGUAGES, SENTENCES, Catalogue, Sentence, choose_language


@pytest.mark.parametrize(
    ("flag", "environ", "lang"),
    [
        (None, {}, "en"),
        (None, {"LANG": "pt_BR.UTF-8"}, "pt"),
        (None, {"LANG": "de_DE.UTF-8"}, "en"),
        (None, {"LANG": "pt_BR.UTF-8", "LC_MESSAGES": "en_US.UTF-8"}, "en"),
        (None, {"LANG": "C", "LC_MESSAGES": "C", "LC_ALL": "pt_PT"}, "pt"),
        (None, {"LANG": "pt_BR.UTF-8", "LC_ALL": ""}, "pt"),
        (None, {"LANG": "pt_BR.UTF-8", "CORETO_LANG": "en"}, "en"),
        ("pt", {"LANG": "en_US.UTF-8", "CORETO_LANG": "en"}, "pt"),
        ("en", {"LANG": "pt_BR.UTF-8", "CORETO_LANG": "pt"}, "en"),
    ],
)
def test_language_comes_from_the_flag_then_coreto_lang_then_the_locale(flag, environ, lang):
    assert choose_language(flag, environ) == lang


def test_text_is_translated_and_its_placeholders_are_filled():
    assert Catalogue("en").sentence("name_long", limit=32) == ("The name is too long: use at most 32 characters.")
    assert Catalogue("pt").sentence("name_long", limit=32) == ("O nome é longo demais: use no máximo 32 caracteres.")


@pytest.mark.parametrize("lang", LANGUAGES)
def test_text_of_a_user_is_never_used_as_a_format_string(lang):
    assert "'{limit} %s {0}'" in Catalogue(lang).sentence("channel_unknown", name="{limit} %s {0}")


def test_every_text_is_translated_into_portuguese():
    portuguese = Catalogue("pt")
    for code, english in SENTENCES.items():
        fields = dict.fromkeys((name for _text, name, *_rest in Formatter().parse(english) if name), 1)
        assert portuguese.sentence(code, **fields) != english.format_map(fields)


def test_no_text_suggests_wiping_every_server():
    for text in SENTENCES.values():
        assert not re.search(r"coreto reset(?! (NAME|\{name\}|reference|--data \"\{folder\}\"))", text), text


def test_received_text_is_shown_in_the_language_of_the_reader():
    remedy = Sentence("restore_backup")
    written = msgspec.json.encode(Sentence("file_damaged", {"path": "a{b}", "problem": "", "remedy": remedy}))
    read = msgspec.json.decode(written, type=Sentence)
    assert str(read).startswith("the file a{b} is damaged (); no other server has a copy")
    texts.activate("pt")
    assert str(read).startswith("o arquivo a{b} está danificado (); nenhum outro servidor tem uma cópia")


@pytest.mark.parametrize("sentence", [Sentence("of a newer version {x}", {"x": 1}), Sentence("state_differs")])
def test_text_with_an_unknown_key_or_a_missing_value_is_shown_as_its_key(sentence):
    assert str(sentence) == sentence.code


def test_translating_an_unknown_key_raises_an_error():
    with pytest.raises(KeyError):
        Catalogue("pt").sentence("no such code")


def test_message_without_a_translation_stays_in_english():
    message = "spoken by {nobody}"
    assert Catalogue("pt").text(message, nobody="no one") == "spoken by no one"


def test_language_without_a_catalogue_falls_back_to_english():
    assert Catalogue("xx").sentence("text_empty") == SENTENCES["text_empty"]


def test_the_active_language_can_change():
    translate = texts._
    sentence = SENTENCES["text_empty"]
    assert translate(sentence) == sentence
    texts.activate("pt")
    assert translate(sentence) == Catalogue("pt").sentence("text_empty")
