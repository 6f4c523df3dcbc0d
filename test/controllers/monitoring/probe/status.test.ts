/** Tests what a Probe's status retains from earlier results. */
import { expect, test } from 'vitest';
import type { Probe } from '../../../../api/kinds/resources.ts';
import type { CheckResult } from '../../../../controllers/monitoring/probe/check.ts';
import { type ProbeStatus, statusAfterCheck } from '../../../../controllers/monitoring/probe/status.ts';

test('the certificate expiry is retained until the spec changes or a check succeeds without a certificate', () => {
  const http = { url: 'http://shop.example' };
  const after = (before: ProbeStatus, answer: Partial<CheckResult>, generation = 1): ProbeStatus => {
    const probe = { metadata: { name: 'shop', generation }, spec: { http, failureThreshold: 2 } };
    return statusAfterCheck(probe as Probe, before, { isSuccess: false, latencyMs: 1, ...answer }, 0);
  };
  const certificateEndTime = '2030-01-01T00:00:00Z';
  // The HTTP URL has a certificate because it redirected to HTTPS.
  const good = after({}, { isSuccess: true, certificateEndTime });
  expect(good.certificateEndTime).toBe(certificateEndTime);
  expect(after(good, {}).certificateEndTime).toBe(certificateEndTime);
  expect(after(good, {}, 2).certificateEndTime).toBeUndefined();
  expect(after(good, { isSuccess: true }).certificateEndTime).toBeUndefined();
});
