import { expect, it } from 'vitest';
import { pendingCertificateStatus } from '../../../../controllers/networking/certificates/status-annotation.ts';

it('the message about a pending renewal starts as released clients expect', () => {
  expect(pendingCertificateStatus('failed', 'refused', { untilMs: 2000, nowMs: 1000 })).toMatchObject({
    message: 'not renewed: refused',
    isRenewalPending: true,
  });
});
