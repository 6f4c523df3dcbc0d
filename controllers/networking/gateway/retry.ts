/**
 * Translates the `retry` field of an HTTPRoute rule into what HAProxy supports, and lists the settings that
 * are ignored. The API server does not validate these fields, so every value is checked here. Pure functions.
 */

import { sumDurationMs } from '../../../lib/duration.ts';
import type { Retry } from '../ingress/routes.ts';

/** The only status codes that HAProxy can retry on. */
const knownCodes: readonly number[] = [401, 403, 404, 408, 425, 500, 501, 502, 503, 504];
const defaultAttempts = 3;
/** The upper limit for a rule's retry attempts. Retries have no backoff, so they add load to a failing Service. */
const maxAttempts = 10;

interface RawRule {
  retry?: unknown;
  sessionPersistence?: unknown;
  timeouts?: { request?: string; backendRequest?: string };
}

/**
 * Returns the retry policy of a Gateway API route rule. `ignoredSettings` in the result has one message for
 * each ignored setting, such as "sets sessionPersistence, which is not supported". The caller puts "rule N"
 * in front of each message.
 */
export function retryOf(rule: RawRule): { retry?: Retry; ignoredSettings: string[] } {
  const ignoredSettings = rule.sessionPersistence ? ['sets sessionPersistence, which is not supported'] : [];
  if (!rule.retry) return { ignoredSettings };
  const {
    attempts: requestedAttempts = defaultAttempts,
    codes: written = [],
    backoff,
    ...unknown
  } = rule.retry as Record<string, unknown>;
  const isCount =
    typeof requestedAttempts === 'number' && Number.isInteger(requestedAttempts) && requestedAttempts >= 0;
  const attempts = isCount ? Math.min(requestedAttempts, maxAttempts) : defaultAttempts;
  if (attempts !== requestedAttempts)
    ignoredSettings.push(
      `retries ${attempts} times instead of the requested ${shown(requestedAttempts)}, because retry.attempts must be an integer from 0 to ${maxAttempts}`,
    );
  const requestedCodes: unknown[] = [written].flat();
  const codes = knownCodes.filter((code) => requestedCodes.includes(code));
  const others = requestedCodes.filter((each) => !codes.some((code) => code === each));
  if (others.length > 0)
    ignoredSettings.push(
      `cannot retry on status ${shown(others)}; the supported codes are ${knownCodes.join(', ')}`,
    );
  if (backoff !== undefined && !(typeof backoff === 'string' && /^(0+(ms|h|m|s))+$/.test(backoff)))
    ignoredSettings.push(`retries immediately, because retry.backoff (${shown(backoff)}) is not supported`);
  if (Object.keys(unknown).length > 0)
    ignoredSettings.push(`has unknown fields in retry: ${shown(Object.keys(unknown))}`);
  const { request = '0s', backendRequest = '0s' } = rule.timeouts ?? {};
  const [allMs, eachMs] = [sumDurationMs(request), sumDurationMs(backendRequest)];
  // HAProxy can time out a single attempt, but cannot limit the total time of all attempts. Therefore, retry
  // after a timeout only if the timeouts of all attempts add up to no more than timeouts.request.
  const afterSilence = eachMs > 0 && (allMs === 0 || (attempts + 1) * eachMs <= allMs);
  if (eachMs > 0 && !afterSilence)
    ignoredSettings.push(
      'does not retry when timeouts.backendRequest expires, because all attempts together could take longer than timeouts.request (raise timeouts.request, or lower timeouts.backendRequest or retry.attempts)',
    );
  return { retry: { attempts, codes, afterSilence }, ignoredSettings };
}

/** Returns the backend name suffix that identifies this retry policy. */
export const retryName = ({ attempts, codes, afterSilence }: Retry): string =>
  ['retry', attempts, ...codes, ...(afterSilence ? ['silence'] : [])].join('-');

/** Formats a user-supplied value, truncated because condition messages have a size limit. */
const shown = (value: unknown): string => JSON.stringify(value).slice(0, 100);
