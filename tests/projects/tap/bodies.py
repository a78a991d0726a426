"""Messages for the tests of formats, and a way to damage their bytes."""

from datetime import UTC, datetime

from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.formats.schema import Schema

PROTO = """
// A comment with a { brace.
syntax = "proto3";
package lab.chat;
import "google/protobuf/timestamp.proto";
option java_package = "a;b";
/* message Hidden { string no = 1; } */
message Envelope {
  option (custom) = { nested: { a: 1 } };
  reserved 40 to 45, 50;
  enum Type { option allow_alias = true; NONE = 0; LOGIN = 1; ENTER = 1; BAD = -1; }
  message Login { string user = 1 [deprecated = true, (x).y = "]"]; }
  Type type = 1;
  oneof body { Login login = 2; .lab.chat.Point point = 3; }
  repeated sint32 steps = 4;
  map<string, int64> ranks = 5;
  optional uint64 clock = 0x14;
  google.protobuf.Timestamp at = 7;
  bytes blob = 8;
}
message Point { float x = 1; repeated fixed64 far = 2; bool on = 3; int32 below = 4; }
service Chat { rpc Say (Envelope) returns (Envelope) { option deprecated = true; } }
"""
WHEN = datetime(2026, 9, 21, 14, 13, 20, 500_000, UTC)
MESSAGE = {"op": "say", "data": {"texts": ["olá", "tchau"], "clock": 7, "ok": True, "raw": b"\0\1"}}
ODD = (b"\0", b"\xff", b"\x7f\xff\xff\xff", b"\xff" * 8, b"\x80", b"\0\0\0\0", b"\n", b"{", b"}", b";", b"\x91")


def decoder(text=""):
    schema = Schema()
    schema.add(text)
    return Protobuf(schema)


class Post:
    def __init__(self):
        self.text = "oi"


def mutated(data, chance, most=6):
    data = bytearray(data)
    for _change in range(chance.randint(1, most)):
        at, new = chance.randint(0, len(data)), chance.choice([*ODD, chance.randbytes(1), chance.randbytes(1)])
        data[at : at + (len(new) if chance.random() < 0.9 else chance.randint(0, 9))] = new
    return bytes(data)
