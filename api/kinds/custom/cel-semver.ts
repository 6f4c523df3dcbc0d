/** Kubernetes' CEL library of semantic versions (semver.org, 2.0.0). */
import type { Environment } from '@marcbachmann/cel-js';

const number = /^(0|[1-9]\d{0,19})$/;
const identifier = /^[0-9A-Za-z-]+$/;
const isDigits = (text: string): boolean => /^\d+$/.test(text);

class Semver {
  /** The major, minor and patch version. */
  readonly numbers: readonly bigint[];
  readonly prerelease: readonly string[];

  constructor(numbers: readonly bigint[], prerelease: readonly string[]) {
    this.numbers = numbers;
    this.prerelease = prerelease;
  }
}

/** Returns undefined if the text is not a version. Normalizing accepts `v1`, `1.2` and `01.02.03`. */
function parse(text: string, normalize = false): Semver | undefined {
  const [, core = '', prerelease, build] = /^([^+-]*)(?:-([^+]*))?(?:\+(.*))?$/s.exec(text) ?? [];
  const parts = normalize ? normalized(core, { isShortAllowed: core === text }) : core.split('.');
  const labels = prerelease?.split('.') ?? [];
  const isValid =
    parts.length === 3 &&
    parts.every((part) => number.test(part) && BigInt(part) < 2n ** 64n) &&
    labels.every((label) => (isDigits(label) ? number : identifier).test(label)) &&
    (build?.split('.') ?? []).every((label) => identifier.test(label));
  return isValid ? new Semver(parts.map(BigInt), labels) : undefined;
}

function normalized(core: string, { isShortAllowed }: { isShortAllowed: boolean }): string[] {
  const parts = core
    .replace(/^v/, '')
    .split('.')
    .map((part) => part.replace(/^0+(?=\d)/, ''));
  while (isShortAllowed && parts.length < 3) parts.push('0');
  return parts;
}

function semver(text: string, normalize = false): Semver {
  const version = parse(text, normalize);
  if (!version) throw new Error(`${JSON.stringify(text)} is not a semantic version`);
  return version;
}

const order = <T>(left: T, right: T): number => Number(left > right) - Number(left < right);

function compare(left: Semver, right: Semver): number {
  const [ours, theirs] = [left.prerelease, right.prerelease];
  const orders = [
    ...left.numbers.map((each, at) => order(each, right.numbers[at])),
    // A release is later than its prereleases.
    order(ours.length === 0, theirs.length === 0),
    ...ours.slice(0, theirs.length).map((label, at) => compareLabels(label, theirs[at]!)),
    order(ours.length, theirs.length),
  ];
  return orders.find((each) => each !== 0) ?? 0;
}

function compareLabels(left: string, right: string): number {
  if (isDigits(left) && isDigits(right)) return order(BigInt(left), BigInt(right));
  return order(isDigits(right), isDigits(left)) || order(left, right);
}

export function semanticVersions(environment: Environment): void {
  environment
    .registerType('Semver', { ctor: Semver, fields: {} })
    .registerFunction(
      'Semver.isGreaterThan(Semver): bool',
      (left: Semver, right: Semver) => compare(left, right) > 0,
    )
    .registerFunction(
      'Semver.isLessThan(Semver): bool',
      (left: Semver, right: Semver) => compare(left, right) < 0,
    )
    .registerFunction('Semver.compareTo(Semver): int', (left: Semver, right: Semver) =>
      BigInt(compare(left, right)),
    )
    .registerOperator('Semver == Semver', (left: Semver, right: Semver) => compare(left, right) === 0);
  for (const parameters of ['string', 'string, bool'])
    environment
      .registerFunction(`semver(${parameters}): Semver`, semver)
      .registerFunction(
        `isSemver(${parameters}): bool`,
        (text: string, normalize?: boolean) => parse(text, normalize) !== undefined,
      );
  for (const [at, name] of ['major', 'minor', 'patch'].entries())
    environment.registerFunction(`Semver.${name}(): int`, ({ numbers }: Semver) => numbers[at]);
}
