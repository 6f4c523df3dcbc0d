/** Tests which certificates the proxies keep when the API server returns a transient error. */
import { expect, test } from 'vitest';
import type { Secret } from '../../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../../api/meta/api-error.ts';
import type { Client } from '../../../../../client/client.ts';
import { SecretPoller } from '../../../../../controllers/networking/ingress/proxy/secret-poller.ts';
import { VirtualClock } from '../../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../../lib/logger.ts';

test('a cached Secret is dropped on NotFound, but not on Forbidden from an API server with a stale cache', async () => {
  const clock = new VirtualClock();
  const secret = { metadata: { name: 'shop', resourceVersion: '1' } } as Secret;
  let answer: () => Promise<Secret> = async () => secret;
  const refuse = (reason: 'Forbidden' | 'NotFound') => () => Promise.reject(new ApiError(reason, 'no'));
  const client = { get: () => answer() } as unknown as Client;
  const secrets = new SecretPoller({ client, clock, logger, onChange: () => {} });
  await secrets.want(['default/shop']);
  secrets.start();
  answer = refuse('Forbidden');
  await clock.advance(20_000);
  expect(secrets.get('default/shop')).toBe(secret);
  answer = refuse('NotFound');
  await clock.advance(20_000);
  expect(secrets.get('default/shop')).toBeUndefined();
  await secrets.stop();
});
