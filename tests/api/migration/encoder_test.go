package migration

// Writes valid protobuf encodings that the usual libraries do not write.

import (
	"math/rand/v2"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type oddEncoder struct{ *rand.Rand }

func (e oddEncoder) sometimes() bool { return e.IntN(5) == 0 }

// varint sometimes pads the number with zero groups, to at most `longest` bytes.
func (e oddEncoder) varint(out []byte, v uint64, longest int) []byte {
	short := protowire.AppendVarint(nil, v)
	if len(short) < longest && e.sometimes() {
		for n := 1 + e.IntN(longest-len(short)); n > 0; n-- {
			short[len(short)-1] |= 0x80
			short = append(short, 0)
		}
	}
	return append(out, short...)
}

func (e oddEncoder) tag(number protowire.Number, wire protowire.Type) []byte {
	return e.varint(nil, protowire.EncodeTag(number, wire), 5)
}

func (e oddEncoder) number(number protowire.Number, v uint64) []byte {
	return e.varint(e.tag(number, protowire.VarintType), v, 10)
}

func (e oddEncoder) bytes(number protowire.Number, b []byte) []byte {
	return append(e.varint(e.tag(number, protowire.BytesType), uint64(len(b)), 5), b...)
}

// value encodes one occurrence of a field. A boolean or an enum can have bits that its type lacks.
func (e oddEncoder) value(field protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch field.Kind() {
	case protoreflect.BoolKind:
		return e.number(field.Number(), protowire.EncodeBool(v.Bool())<<[]int{0, 0, 0, 1, 7, 32, 63}[e.IntN(7)])
	case protoreflect.EnumKind:
		return e.number(field.Number(), uint64(v.Enum())^[]uint64{0, 0, 0, 1 << 32}[e.IntN(4)])
	case protoreflect.Int64Kind:
		return e.number(field.Number(), uint64(v.Int()))
	case protoreflect.Uint64Kind:
		return e.number(field.Number(), v.Uint())
	case protoreflect.StringKind:
		return e.bytes(field.Number(), []byte(v.String()))
	case protoreflect.BytesKind:
		return e.bytes(field.Number(), v.Bytes())
	default:
		return e.bytes(field.Number(), e.encode(v.Message().Interface()))
	}
}

// decoy encodes another value, which a later occurrence overrides or, for a message, may extend.
func (e oddEncoder) decoy(field protoreflect.FieldDescriptor) []byte {
	switch field.Kind() {
	case protoreflect.StringKind, protoreflect.BytesKind:
		return e.bytes(field.Number(), []byte("b"))
	case protoreflect.MessageKind:
		inner := field.Message().Fields()
		return e.bytes(field.Number(), e.decoy(inner.Get(e.IntN(inner.Len()))))
	default:
		return e.number(field.Number(), 1)
	}
}

// occurrences returns those of one field, in the order that they must keep.
func (e oddEncoder) occurrences(m protoreflect.Message, field protoreflect.FieldDescriptor) (out [][]byte) {
	switch {
	case field.IsList():
		for i, list := 0, m.Get(field).List(); i < list.Len(); i++ {
			out = append(out, e.value(field, list.Get(i)))
		}
		return out
	case !m.Has(field) && (field.HasPresence() || e.IntN(2) == 0):
		return nil
	}
	if oneof := field.ContainingOneof(); oneof != nil && e.sometimes() {
		out = append(out, e.decoy(oneof.Fields().Get(e.IntN(oneof.Fields().Len()))))
	} else if e.sometimes() {
		out = append(out, e.decoy(field))
	}
	return append(out, e.value(field, m.Get(field)))
}

// unknown encodes a field that the message lacks. A known number with another wire type counts as one.
func (e oddEncoder) unknown() []byte {
	number := []protowire.Number{20, 20, 30, 63, 1000, 1001, protowire.MaxValidNumber}[e.IntN(7)]
	switch e.IntN(12) {
	case 0:
		return protowire.AppendFixed32(e.tag(protowire.Number(1+e.IntN(3)), protowire.Fixed32Type), 1)
	case 1, 2, 3:
		return protowire.AppendFixed64(e.tag(number, protowire.Fixed64Type), e.Uint64())
	case 4, 5, 6:
		return e.number(number, e.Uint64())
	default:
		return e.bytes(number, []byte("\xff"))
	}
}

func (e oddEncoder) encode(message proto.Message) (out []byte) {
	m := message.ProtoReflect()
	var queues [][][]byte
	for i, fields := 0, m.Descriptor().Fields(); i < fields.Len(); i++ {
		if queue := e.occurrences(m, fields.Get(i)); queue != nil {
			queues = append(queues, queue)
		}
	}
	if e.sometimes() {
		queues = append(queues, [][]byte{e.unknown()})
	}
	for len(queues) > 0 {
		i := e.IntN(len(queues))
		out = append(out, queues[i][0]...)
		if queues[i] = queues[i][1:]; len(queues[i]) == 0 {
			queues = slices.Delete(queues, i, i+1)
		}
	}
	return out
}
