import { Writer } from 'protobufjs';
import { describe, expect, it } from 'vitest';
import { decodeMessage, encodeMessage } from '../../../client/mesos/wire.ts';

const protobuf = 'application/x-protobuf';
const json = 'application/json';

describe('a Mesos message', () => {
  const call = {
    framework_id: { value: 'f1' },
    type: 'ACKNOWLEDGE',
    acknowledge: { agent_id: { value: 'n1' }, task_id: { value: 't1' }, uuid: 'AAECAwQFBgcICQoLDA0ODw==' },
  };

  it.each([json, protobuf] as const)('survives a round trip as %s', (coding) => {
    expect(decodeMessage('scheduler.Call', coding, encodeMessage('scheduler.Call', coding, call))).toEqual(
      call,
    );
  });

  it('uses the same protobuf field numbers as Mesos', () => {
    // 0a 04: field 1, a 4-byte message that contains field 1, a 2-byte string. 10 02: field 2, TEARDOWN.
    const bytes = Buffer.from('0a040a0266311002', 'hex');
    const teardown = { framework_id: { value: 'f1' }, type: 'TEARDOWN' };
    expect(encodeMessage('scheduler.Call', protobuf, teardown)).toEqual(bytes);
    expect(decodeMessage('scheduler.Call', protobuf, bytes)).toEqual(teardown);
  });

  it('may contain null and unknown fields, which are ignored', () => {
    const text = JSON.stringify({ ...call, accept: null, later: { more: [1] } });
    expect(decodeMessage('scheduler.Call', json, Buffer.from(text))).toEqual(call);
  });

  it.each([
    ['no JSON', '{"type":'],
    ['a list in place of a message', '{"type":"KILL","kill":[]}'],
    ['a text in place of a message', '{"type":"KILL","kill":"t1"}'],
    ['a message in place of a list', '{"type":"DECLINE","decline":{"offer_ids":{"value":"o1"}}}'],
    ['a message without what must be there', '{"type":"KILL","kill":{}}'],
    ['a number alone', '1'],
    ['nothing', ''],
  ])('is rejected when it is %s', (_what, text) => {
    expect(() => decodeMessage('scheduler.Call', json, Buffer.from(text))).toThrow(Error);
  });

  it('is rejected when it is invalid protobuf or lacks a required field', () => {
    expect(() => decodeMessage('scheduler.Call', protobuf, Buffer.from('ffffff', 'hex'))).toThrow(Error);
    expect(() => decodeMessage('scheduler.Call', protobuf, Buffer.from('3200', 'hex'))).toThrow(/task_id/);
  });

  it('is encoded as ASCII-only JSON, so that its character count equals its byte count', () => {
    const event = encodeMessage('scheduler.Event', json, { type: 'ERROR', error: { message: 'größer 🚀' } });
    expect(event.toString('latin1')).toMatch(/^[ -~]*$/);
    expect(JSON.parse(event.toString())).toMatchObject({ error: { message: 'größer 🚀' } });
  });
});

it('a call with too many values is refused in both encodings', () => {
  const json = Buffer.from(JSON.stringify({ subscribe: Array(300_000).fill(0) }));
  const emptySubscriptions = Buffer.alloc(600_000, Buffer.from([0x22, 0]));
  expect(() => decodeMessage('executor.Call', 'application/json', json)).toThrow('200000 values');
  expect(() => decodeMessage('executor.Call', 'application/x-protobuf', emptySubscriptions)).toThrow(
    '200000 values',
  );
});

it('an unknown number of an enum is refused in JSON, and reaches the receiver in protobuf', () => {
  const call = { executor_id: { value: 'e' }, framework_id: { value: 'f' }, type: 99 };
  expect(() => decodeMessage('executor.Call', 'application/json', Buffer.from(JSON.stringify(call)))).toThrow(
    'type: enum value expected',
  );
  const bytes = encodeMessage('executor.Call', 'application/x-protobuf', call);
  expect(decodeMessage('executor.Call', 'application/x-protobuf', bytes)).toEqual(call);
});

it('the limit on values counts lengths and the items of a packed list', () => {
  const decode = (bytes: Uint8Array) => () => decodeMessage('executor.Call', protobuf, Buffer.from(bytes));
  const emptySubscriptions = Buffer.alloc(300_000, Buffer.from([0x22, 0]));
  expect(decode(emptySubscriptions)).toThrow('200000 values');
  // The field numbers of subscribe.unacknowledged_tasks.health_check.http.statuses, from the inside out.
  const packedStatuses = [4, 1, 8, 1, 4].reduce<Uint8Array>(
    (inner, field) =>
      Writer.create()
        .uint32((field << 3) | 2)
        .bytes(inner)
        .finish(),
    Buffer.alloc(300_000),
  );
  expect(decode(packedStatuses)).toThrow('200000 values');
});
