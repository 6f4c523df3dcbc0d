/**
 * Parses eviction signals and thresholds from flags in the kubelet's syntax
 * (`memory.available<100Mi,nodefs.available<5%`).
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { isQuantity, wholeUnits } from '../../api/meta/quantity.ts';
import { sumDurationMs } from '../../lib/duration.ts';

export const signals = [
  'memory.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'imagefs.available',
  'pid.available',
] as const;
export type Signal = (typeof signals)[number];

/**
 * The amount in an eviction threshold: either an absolute quantity, or a fraction of the resource's capacity.
 */
export type Amount = { units: number } | { share: number };

export interface Threshold {
  signal: Signal;
  less: Amount;
  /** The grace period of a soft threshold. Unset for a hard threshold, which evicts immediately. */
  graceMs?: number;
  /**
   * The minimum amount to reclaim. Once eviction has started, it continues until the free amount exceeds the
   * threshold by this much.
   */
  minReclaim?: Amount;
}

export interface ThresholdFlags {
  hard: string;
  soft: string;
  softGrace: string;
  minimumReclaim: string;
}

export const defaultHard =
  'memory.available<100Mi,nodefs.available<5%,nodefs.inodesFree<5%,imagefs.available<5%,pid.available<5%';

/** Parses the eviction flags. Throws ApiError BadRequest with the name of an invalid flag and the problem. */
export function parseThresholds({ hard, soft, softGrace, minimumReclaim }: ThresholdFlags): Threshold[] {
  const graces = table('eviction-soft-grace-period', softGrace, '=', milliseconds);
  const reclaims = table('eviction-minimum-reclaim', minimumReclaim, '=', amount);
  const reclaim = (signal: Signal): Pick<Threshold, 'minReclaim'> => {
    const minReclaim = reclaims.get(signal);
    return minReclaim ? { minReclaim } : {};
  };
  const hards = [...table('eviction-hard', hard, '<', amount)].map(([signal, less]) => ({
    signal,
    less,
    ...reclaim(signal),
  }));
  const softs = [...table('eviction-soft', soft, '<', amount)].map(([signal, less]) => {
    const graceMs = graces.get(signal);
    if (graceMs !== undefined) return { signal, less, graceMs, ...reclaim(signal) };
    throw new ApiError(
      'BadRequest',
      `--eviction-soft-grace-period must specify a grace period for ${signal}, such as ${signal}=1m30s`,
    );
  });
  return [...hards, ...softs];
}

export function amountOf(amount: Amount, capacity: number): number {
  return 'units' in amount ? amount.units : amount.share * capacity;
}

/** Formats the value of an eviction threshold as a plain number, or as a percentage such as `5%`. */
export function amountText(amount: Amount): string {
  return 'units' in amount ? `${amount.units}` : `${Math.round(amount.share * 10_000) / 100}%`;
}

function table<T>(
  flag: string,
  text: string,
  separator: '<' | '=',
  parse: (word: string) => T | undefined,
): Map<Signal, T> {
  const parts = text.split(',').filter(Boolean);
  return new Map(
    parts.map((part) => {
      const [name = '', word = ''] = part.split(separator);
      const signal = signals.find((each) => each === name);
      const value = parse(word);
      if (signal && value !== undefined) return [signal, value];
      throw new ApiError(
        'BadRequest',
        `--${flag}: ${JSON.stringify(part)} must have the form SIGNAL${separator}AMOUNT, where SIGNAL is one of ${signals.join(', ')}`,
      );
    }),
  );
}

function amount(word: string): Amount | undefined {
  const percent = /^(\d{1,2}(?:\.\d+)?)%$/.exec(word)?.[1];
  if (percent !== undefined) return { share: Number(percent) / 100 };
  return isQuantity(word) ? { units: wholeUnits(word) } : undefined;
}

/** Parses a duration such as `90s` or `1m30s`. Returns undefined if it is invalid. */
function milliseconds(word: string): number | undefined {
  if (!/^(?:\d{1,6}[smh])+$/.test(word)) return undefined;
  return sumDurationMs(word);
}
