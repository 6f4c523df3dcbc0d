/**
 * The durations and failures of test files. Each run of a tier appends to a log in the checkout, which git ignores.
 * `npm run test:durations` copies the durations from that log to durations.json, for checkouts that have no log yet.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Tier } from './test-files.ts';

/** One run of one test file. */
export interface FileResult {
  finishedAt: string;
  tier: Tier;
  path: string;
  seconds: number;
  /** One line for each test or hook that failed. */
  failures: string[];
  /** Identifies the content of the checkout. Only the release tier sets it, to resume a run. */
  checkout?: string | undefined;
}

/** The seconds that each test file takes, by tier and path. */
export type Durations = Record<Tier, Record<string, number>>;

export const durationsFile = join(import.meta.dirname, 'durations.json');

export const readDurations = (): Durations => JSON.parse(readFileSync(durationsFile, 'utf8'));

/** About twenty runs of all tiers. */
const maximumResults = 20_000;

export class ResultLog {
  readonly #file: string;

  constructor(root: string) {
    this.#file = join(root, '.test-results.jsonl');
  }

  append(result: FileResult): void {
    appendFileSync(this.#file, `${JSON.stringify(result)}\n`);
  }

  /** Returns the newest result of each file in the tier, by path. */
  latest(tier: Tier): Map<string, FileResult> {
    const results: FileResult[] = this.#lines().map((line) => JSON.parse(line));
    return new Map(results.filter((result) => result.tier === tier).map((result) => [result.path, result]));
  }

  /** Removes the oldest results, and a last line that a killed run left incomplete. */
  trim(): void {
    const kept = this.#lines().slice(-maximumResults);
    writeFileSync(this.#file, kept.map((line) => `${line}\n`).join(''));
  }

  #lines(): string[] {
    return existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n').slice(0, -1) : [];
  }
}
