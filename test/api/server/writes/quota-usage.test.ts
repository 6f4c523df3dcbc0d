import { expect, it, vi } from 'vitest';
import { QuotaUsage } from '../../../../api/server/writes/quota-usage.ts';

it('asks for a recount when a new kind ends the tracking of a quota', () => {
  let changeKinds = (): void => {};
  const kinds = { all: () => [], onChange: (listener: () => void) => (changeKinds = listener) };
  const cache = { kind: () => ({ subscribe: () => () => {} }) };
  const usage = new QuotaUsage(cache as never, kinds as never);
  usage.onChange = vi.fn();
  usage.of({ key: 'default/few', parse: () => ({ spec: { hard: { pods: '3' } } }) } as never);
  expect(usage.onChange).not.toHaveBeenCalled();

  changeKinds();
  expect(usage.onChange).toHaveBeenCalledOnce();
});
