import { expect, test } from 'vitest';
import { parseManifests } from '../../../operations/apply/manifest.ts';

const output = Buffer.from(`---
# Source: shop/templates/first.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: first}
---
# Source: shop/templates/second.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: second
  labels: {tier: web}
  labels:
    app: old
    app: new
---
{apiVersion: v1, kind: Secret, kind: ConfigMap, metadata: {name: third}}
`);

test("the last of duplicate keys in Helm's output wins, and a warning names the template", () => {
  const warnings: string[] = [];
  const [, second, third] = parseManifests(output, 'output', {
    onDuplicateKey: (text) => warnings.push(text),
  });
  expect(second?.object.metadata.labels).toEqual({ app: 'new' });
  expect(second?.place('metadata.labels.app').line).toBe(15);
  expect(third?.object.kind).toBe('ConfigMap');
  expect(warnings).toEqual([
    'shop/templates/second.yaml: duplicate key "labels"; the last value is used',
    'shop/templates/second.yaml: duplicate key "app"; the last value is used',
    'output:17: duplicate key "kind"; the last value is used',
  ]);
});

test('a duplicate key is an error without the option', () => {
  expect(() => parseManifests(output, 'output')).toThrow('output:13:3: duplicate key');
});
