/**
 * Parsers of tenants' text handle a megabyte that almost matches. With a regular expression that backtracks, each
 * of these cases would run for hours.
 */
import { expect, it } from 'vitest';
import { caBundleCauses } from '../../../../api/kinds/causes.ts';
import { formats } from '../../../../api/kinds/formats.ts';
import { scheduleProblem } from '../../../../api/kinds/jobs/cron-schedule.ts';
import { didYouMean } from '../../../../api/meta/field-path.ts';
import { fieldTerms } from '../../../../api/meta/field-selector.ts';
import { hasValue } from '../../../../api/meta/label-selector.ts';
import { parseExposition } from '../../../../controllers/autoscaling/horizontal-autoscaler/exposition.ts';
import { parseSmtpUrl } from '../../../../controllers/monitoring/alerts/delivery/smtp-url.ts';
import { serviceTarget } from '../../../../controllers/toolkit/outgoing/service-target.ts';
import { durationMs } from '../../../../lib/duration.ts';
import { shortKey } from '../../../../lib/short-key.ts';
import {
  unknownVariable,
  withKnownVariables,
  withVariables,
} from '../../../../nodeagent/hooks/variable-references.ts';
import { startErrorMessage } from '../../../../nodeagent/task/start-error-message.ts';

const long = (part: string): string => part.repeat(1_000_000 / part.length);
const none = new Map<string, string>();

it.each<[string, () => unknown, unknown]>([
  ['a duration', () => durationMs(`${long('1')}!`), undefined],
  ['the duration format', () => formats.duration.test(`${'11s'.repeat(100)}!`), false],
  ['a CA bundle', () => caBundleCauses(`${long(' ')}!`, 'ca').length, 1],
  ['a field selector', () => fieldTerms(`${long('\\')},a`).length, 2],
  ['an SMTP URL', () => parseSmtpUrl(`smtp://${long('@')}\n!`), undefined],
  ['a page of metrics', () => parseExposition(`a${long(' ')}`).size, 0],
  ['a host name', () => serviceTarget({ host: `${long('a')}!`, port: 80 }, {} as never), undefined],
  ['an argument', () => withVariables(`$$)${long('$(')}$$`, none).length, 1_000_003],
  ['a probe command', () => withKnownVariables(long('$('), none).length, 1_000_000],
  ['a subpath', () => unknownVariable(long('$('), none), undefined],
  ["a runtime's error", () => startErrorMessage(long('mount_setattr '), []).length, 4097],
  ['a cron schedule', () => scheduleProblem(`${long('1,')}1 * * * *`), 'must have at most 1000 characters'],
])('%s', (_what, parse, expected) => {
  expect(parse()).toBe(expected);
});

it('a long cron schedule that is already stored stays valid', () => {
  const schedule = `${'1,'.repeat(600)}1 * * * *`;
  expect(scheduleProblem(schedule, schedule)).toBeUndefined();
});

it('a suggestion compares a name with a limited number of others', () => {
  let read = 0;
  function* names(): Generator<string> {
    while (++read < 100_000) yield 'unrelated';
  }
  expect(didYouMean('databases', names())).toBeUndefined();
  expect(read).toBeLessThan(2000);
});

it('a long list of selector values is read once', () => {
  let reads = 0;
  const values = new Proxy(
    Array.from({ length: 1000 }, (_, index) => `v${index}`),
    {
      get(target, name) {
        reads++;
        return Reflect.get(target, name);
      },
    },
  );
  const found = Array.from({ length: 500 }, (_, index) => hasValue(values, `v${index * 4}`));
  expect(found.filter(Boolean)).toHaveLength(250);
  expect(reads).toBeLessThan(5000);
});

it('long keys become short and stay distinct', () => {
  const keys = ['a', `${long('a')}1`, `${long('a')}2`].map(shortKey);
  expect(keys.map(({ length }) => length)).toEqual([1, 44, 44]);
  expect(new Set(keys).size).toBe(3);
});
