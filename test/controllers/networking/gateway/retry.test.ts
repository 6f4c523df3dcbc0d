/** Tests the status that a route reports for `retry`. haproxy.test.ts covers the retries themselves. */
import { expect, it } from 'vitest';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { parentStatus } from '../../../../controllers/networking/gateway/statuses.ts';
import { gateway, httpRoute, ref, worldOf } from './objects.ts';

const decided = (rule: object) =>
  decideGateway(
    gateway(),
    worldOf({ httpRoutes: [httpRoute('a', [{ backendRefs: [ref('web')], ...rule }])] }),
  );

it.each<[object, string | undefined, string]>([
  [{ retry: { attempts: 2, codes: [503, 500, 503], backoff: '0s' } }, undefined, ':retry-2-500-503'],
  [{ retry: {} }, undefined, ':retry-3'],
  [
    { retry: { backoff: '100ms' } },
    'rule 0 retries immediately, because retry.backoff ("100ms") is not supported',
    ':retry-3',
  ],
  [
    { retry: { codes: [429, 503, '500\n'] } },
    'on status [429,"500\\n"]; the supported codes are 401',
    ':retry-3-503',
  ],
  [{ retry: { attempts: 1000 } }, 'retries 10 times instead of the requested 1000', ':retry-10'],
  [{ retry: { attempts: '1\nx' } }, 'retries 3 times', ':retry-3'],
  [{ retry: { atempts: 1 } }, 'unknown fields in retry: ["atempts"]', ':retry-3'],
  [
    { retry: { attempts: 1 }, timeouts: { request: '2s', backendRequest: '1s' } },
    undefined,
    ':retry-1-silence',
  ],
  [
    { retry: { attempts: 2 }, timeouts: { request: '2s', backendRequest: '1s' } },
    'could take longer than timeouts.request',
    ':retry-2',
  ],
  [{ sessionPersistence: { type: 'Cookie' } }, 'sessionPersistence, which is not supported', ''],
])('a rule with %j is served, and the status reports any ignored settings', (rule, words, ending) => {
  const { verdicts, routes } = decided(rule);
  const { conditions = [] } = parentStatus(verdicts[0]!, undefined, 0);
  expect(conditions[0]).toMatchObject({ type: 'Accepted', status: 'True' });
  const told = conditions.find(({ type }) => type === 'gantry.dev/PassedOver');
  expect(told?.message).toEqual(words && expect.stringContaining(words));
  expect([...routes.backends.keys()]).toEqual([`default:web:80${ending}`]);
});

it('the PassedOver condition is removed once the rule is fixed', () => {
  const before = parentStatus(decided({ retry: { backoff: '1s' } }).verdicts[0]!, undefined, 0);
  const { conditions = [] } = parentStatus(decided({ retry: {} }).verdicts[0]!, before, 1);
  expect(conditions.map(({ type }) => type)).toEqual(['Accepted', 'ResolvedRefs']);
});
