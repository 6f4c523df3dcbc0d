/** `fieldsOfNew` finds the same fields in one pass as a comparison with an empty object. */
import { expect, test } from 'vitest';
import { changedFields, fieldsOfNew } from '../../../../api/server/apply/extract.ts';
import { inOrder } from '../../../../api/server/apply/field-set.ts';
import { schema } from './schema.ts';

test.each([
  [{}],
  [{ metadata: {} }],
  [{ metadata: { labels: {} }, status: undefined }],
  [
    {
      spec: {
        containers: [
          { name: 'b', image: 'x', ports: [{ containerPort: 80 }] },
          { name: 'a', memory: '1Gi' },
          { name: 'a', memory: '2Gi' },
        ],
        command: ['sh'],
        update: {},
        selector: { app: 'web' },
        anything: { deep: { list: [1] } },
      },
      metadata: { finalizers: ['b/b', 'a/a'], labels: { z: '1', a: '2' } },
      data: { unknown: null },
    },
  ],
])('the fields of new object %# equal its difference from an empty object, in order', (object) => {
  const changed = inOrder(changedFields(schema, { metadata: {} }, object));
  expect(JSON.stringify(fieldsOfNew(schema, object))).toBe(JSON.stringify(changed));
});
