import { expect, test } from 'vitest';
import type { ApplicationStatus } from '../../../api/kinds/applications/application-shapes.ts';
import { health } from '../../../api/meta/health.ts';
import {
  furtherConditions,
  isExplainedByRelease,
  isQuotedIn,
  originsOf,
} from '../../../dashboard/web/applications/error-places.ts';
import { errorsByField, suggestedName } from '../../../dashboard/web/applications/git-request.ts';

const probe = 'task api-0-0: container api fails its readiness probe: timed out';
const failing = (message: string) => ({ health: health('Unavailable', 'NotReady', message) });

test("an Ingress and a Service point to the job whose error they repeat, and the application's problem quotes it", () => {
  const [job, service] = [failing(probe), failing(`no task is ready: ${probe}`)];
  const ingress = failing(`Service api: no task is ready: ${probe}`);
  const others = [failing('does not exist'), failing('does not exist'), { health: undefined }];
  expect([...originsOf([ingress, service, job, ...others])]).toEqual([
    [ingress, job],
    [service, job],
  ]);
  const ofApplication = failing(`ingress/api: ${ingress.health.message}`).health;
  expect(isQuotedIn(ofApplication, probe)).toBe(true);
  expect(isQuotedIn(failing('job/api does not exist').health, 'does not exist')).toBe(false);
});

test('a rejected release explains the problem only while nothing worse has happened', () => {
  const status: ApplicationStatus = {
    releases: [{ number: 1, time: '', phase: 'Rejected', message: 'typo' }],
  };
  expect(isExplainedByRelease(status, health('Degraded', 'Rejected'))).toBe(true);
  expect(isExplainedByRelease(status, failing(probe).health)).toBe(false);
});

test('a condition is listed only if it reports a further problem', () => {
  const conditions = [
    ['Released', 'False', 'release 2 was rejected: typo'],
    ['DeployerCreated', 'True', ''],
    ['SourceAvailable', 'False', 'no such branch'],
    ['PreviewsCreated', 'False', 'too many previews'],
  ].map(([type, status, message]) => ({ type, status, message }));
  const listed = furtherConditions({ conditions } as ApplicationStatus, failing('no such branch').health);
  expect(listed.map(({ type }) => type)).toEqual(['PreviewsCreated']);
});

test.each([
  ['https://git.example/team/My_Shop.git/', 'my-shop'],
  ['git@git.example:shop.git', 'shop'],
  ['https://git.example', ''],
])('the form suggests a name for %s', (url, name) => {
  expect(suggestedName(url)).toBe(name);
});

test('an error with a cause that belongs to no field is not split', () => {
  const causes = ['spec.source.url', 'spec.timeout'].map((field) => ({ field, message: 'is wrong' }));
  expect(errorsByField(causes)).toBeUndefined();
});
