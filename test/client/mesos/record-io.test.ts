import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeRecord, RecordReader } from '../../../client/mesos/record-io.ts';

describe('RecordIO', () => {
  it('decodes the same records regardless of chunk boundaries', async () => {
    const records = fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 8 });
    await fc.assert(
      fc.property(
        records,
        fc.iterator(fc.integer({ min: 1, max: 20 }), { minLength: Number.POSITIVE_INFINITY }),
        (written, sizes) => {
          const bytes = Buffer.concat(written.map((record) => encodeRecord(Buffer.from(record))));
          const reader = new RecordReader();
          const read: Buffer[] = [];
          for (let at = 0; at < bytes.length;) {
            const size = sizes.next().value!;
            read.push(...reader.read(bytes.subarray(at, at + size)));
            at += size;
          }
          expect(read.map((record) => [...record])).toEqual(written.map((record) => [...record]));
        },
      ),
      { seed: 14 },
    );
  });

  it.each(['{"type":"HEARTBEAT"}\n', 'twelve\n', '-1\n', '99999999999999'])('rejects %j', (garbage) => {
    expect(() => new RecordReader().read(Buffer.from(garbage))).toThrow('invalid RecordIO');
  });
});
