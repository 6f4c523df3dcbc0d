/**
 * Certificates: whom they are for, until when they are good, and how a process that runs takes over renewed ones. Files
 * are compared by what is in them, so it does not matter how they are replaced.
 */
import { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { ApiError } from '../api-error.ts';
import { timestamp } from '../object-meta.ts';

/** Milliseconds since the epoch. */
export interface Validity {
  fromMs: number;
  untilMs: number;
}

const dayMs = 86_400_000;
/** So much earlier than they are made do certificates of ours begin, for machines whose clocks are behind. */
export const backdateMs = 5 * 60_000;

const pemCertificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** One by one. */
export function certificatesIn(pem: string): string[] {
  return pem.match(pemCertificate) ?? [];
}

/**
 * What goes with the certificates that an authority signs, `pem` being its own file: it and all above it but the root, which
 * everybody has. Empty for a root.
 */
export function chainOf(pem: string): string {
  const isRoot = (each: X509Certificate): boolean => each.subject === each.issuer;
  return certificatesIn(pem)
    .filter((each) => !isRoot(readCertificate(each)))
    .map((each) => `${each}\n`)
    .join('');
}

/** Of the first certificate in a PEM text. Throws ApiError BadRequest when there is none. */
export function readCertificate(pem: string | Buffer): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new ApiError('BadRequest', `this is no certificate: ${messageOf(error)}`, {}, error);
  }
}

/** Empty when the subject has none. */
export function commonNameOf(certificate: X509Certificate): string {
  return [certificate.toLegacyObject().subject?.CN ?? ''].flat()[0] ?? '';
}

export function validityOf({ validFrom, validTo }: Pick<X509Certificate, 'validFrom' | 'validTo'>): Validity {
  return { fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) };
}

/** When it is renewed by itself: two thirds of its life are over, which began when it was made. */
export function renewalMs({ fromMs, untilMs }: Validity): number {
  const allMs = untilMs - fromMs;
  return untilMs - (allMs > backdateMs ? allMs - backdateMs : allMs) / 3;
}

/** It should have been renewed: the last fifth of its life has begun, or its last thirty days. */
export function isEnding({ fromMs, untilMs }: Validity, nowMs: number): boolean {
  return untilMs - nowMs < Math.min(30 * dayMs, (untilMs - fromMs) / 5);
}

/** `ends on 2031-12-22T19:00:00Z`, or `expired on …`. */
export function describeEnd({ untilMs }: Validity, nowMs: number): string {
  return `${untilMs > nowMs ? 'ends' : 'expired'} on ${timestamp(untilMs)}`;
}

export interface FollowedFiles<T> {
  name: string;
  /** What is in them. */
  read: () => Promise<T>;
  /** What there was when they were read last. */
  known: T;
  /** Takes over what is new. When it throws, because not all have been replaced yet, it is asked again. */
  onChange: (contents: T) => void;
  /** Default: 30 s. */
  intervalMs?: number;
  clock: Clock;
  logger: Logger;
}

const longestPauseMs = 30_000;
/** How often a process reads its certificate files. Each phase of a CA rotation waits this long. */
export const rereadMs = 2000;

/** The caller starts and stops it. */
export function followFiles<T>(options: FollowedFiles<T>): Loop {
  const { name, read, known, onChange, intervalMs = longestPauseMs, clock, logger } = options;
  let current = known;
  return new Loop({
    name,
    intervalMs,
    backoff: { baseMs: 1000, maxMs: longestPauseMs },
    clock,
    logger,
    step: async () => {
      const contents = await read();
      if (isDeepStrictEqual(contents, current)) return;
      onChange(contents);
      current = contents;
      logger.info({ files: name }, 'read anew');
    },
  });
}
