/**
 * `retry` of an HTTPRoute's rule as HAProxy can do it, and what of a rule is passed over. The API keeps these fields as they were
 * written, so nothing is taken for granted. Pure.
 */

import { sumDurationMs } from '../../lib/duration.ts';
import type { Retry } from '../ingress/routes.ts';

/** HAProxy tries again after no others. */
const knownCodes: readonly number[] = [401, 403, 404, 408, 425, 500, 501, 502, 503, 504];
const usualAttempts = 3;
/** They follow each other at once, on a Service that is in trouble already. */
const maxAttempts = 10;

interface Written {
  retry?: unknown;
  sessionPersistence?: unknown;
  timeouts?: { request?: string; backendRequest?: string };
}

/** `passedOver`: each goes on a sentence that begins with the rule. */
export function retryOf(rule: Written): { retry?: Retry; passedOver: string[] } {
  const passedOver = rule.sessionPersistence
    ? ['keeps no sessions: sessionPersistence is not supported']
    : [];
  if (!rule.retry) return { passedOver };
  const {
    attempts: wish = usualAttempts,
    codes: written = [],
    backoff,
    ...unknown
  } = rule.retry as Record<string, unknown>;
  const isCount = typeof wish === 'number' && Number.isInteger(wish) && wish >= 0;
  const attempts = isCount ? Math.min(wish, maxAttempts) : usualAttempts;
  if (attempts !== wish) passedOver.push(`tries again ${attempts} times, not ${shown(wish)}`);
  const asked: unknown[] = [written].flat();
  const codes = knownCodes.filter((code) => asked.includes(code));
  const others = asked.filter((each) => !codes.some((code) => code === each));
  if (others.length > 0)
    passedOver.push(`does not try again after ${shown(others)}, only after ${knownCodes.join(', ')}`);
  if (backoff !== undefined && !(typeof backoff === 'string' && /^(0+(ms|h|m|s))+$/.test(backoff)))
    passedOver.push(`tries again at once, without a backoff of ${shown(backoff)}`);
  if (Object.keys(unknown).length > 0)
    passedOver.push(`has unknown fields in retry: ${shown(Object.keys(unknown))}`);
  const { request = '0s', backendRequest = '0s' } = rule.timeouts ?? {};
  const [allMs, eachMs] = [sumDurationMs(request), sumDurationMs(backendRequest)];
  // HAProxy has no limit for all attempts together.
  const afterSilence = eachMs > 0 && (allMs === 0 || (attempts + 1) * eachMs <= allMs);
  if (eachMs > 0 && !afterSilence)
    passedOver.push(
      'does not try again after timeouts.backendRequest: all attempts would not fit in timeouts.request',
    );
  return { retry: { attempts, codes, afterSilence }, passedOver };
}

/** What the name of a backend ends with that tries again in this way. */
export const retryName = ({ attempts, codes, afterSilence }: Retry): string =>
  ['retry', attempts, ...codes, ...(afterSilence ? ['silence'] : [])].join('-');

/** Conditions have no room for all that may be written. */
const shown = (value: unknown): string => JSON.stringify(value).slice(0, 100);
