import { expect, it } from 'vitest';
import { anyValue, rules } from '../../../api/kinds/field-rules.ts';
import type { MessageFields } from '../../../api/kinds/protobuf/message-fields.ts';
import type { TemplateSpec } from '../../../api/kinds/tasks/task-spec.ts';
import { dnsLabel } from '../../../api/kinds/value-rules.ts';

it('a table reports the path of each invalid item', () => {
  const validate = rules<{ name?: string }[]>({ '[]': { 'name!': dnsLabel } });
  expect(validate([{ name: 'a' }, {}, { name: '_' }], 'ports')).toMatchObject([
    { field: 'ports[1].name', reason: 'FieldValueRequired' },
    { field: 'ports[2].name', reason: 'FieldValueInvalid' },
  ]);
});

// @ts-expect-error: the type checker refuses a misspelt field
rules<TemplateSpec>([{ 'containers[]': { name: anyValue, workngDir: anyValue } }]);
// @ts-expect-error: also for a kind that a protobuf message defines
rules<MessageFields<'Ingress'>>({ spec: { 'rules[]': { http: { 'paths[]': { pth: anyValue } } } } });
// @ts-expect-error: a table needs the type of its value
rules({ name: anyValue });
