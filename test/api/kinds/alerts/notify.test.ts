/** Tests the validation of `spec.notify`, including the field path of each error. */
import { expect, test } from 'vitest';
import type { NotifyRule } from '../../../../api/kinds/alerts/notify.ts';
import { notifyCauses } from '../../../../api/kinds/alerts/notify-rules.ts';

test('each notification rule must specify a valid receiver that no other rule uses', () => {
  const on: NotifyRule['on'] = ['Failed'];
  const rules: NotifyRule[] = [
    { on },
    { on, webhook: {} },
    { on, webhook: { url: 'ftp://a.example' } },
    { on, webhook: { url: 'https://me:secret@a.example' } },
    { on, alertmanager: { url: 'alertmanager:9093' } },
    { on, email: { to: ['ops@example.com', 'a@b\r\nBcc: c@d', 'Ops <ops@example.com>'] } },
    { on, webhook: { url: 'https://a.example' } },
    { on: ['Stuck'], webhook: { url: 'https://a.example' } },
  ];
  expect(notifyCauses(rules, 'spec.notify').map(({ field }) => field)).toEqual([
    'spec.notify[0]',
    'spec.notify[1].webhook',
    'spec.notify[2].webhook.url',
    'spec.notify[3].webhook.url',
    'spec.notify[4].alertmanager.url',
    'spec.notify[5].email.to[1]',
    'spec.notify[5].email.to[2]',
    'spec.notify[7]',
  ]);
});
