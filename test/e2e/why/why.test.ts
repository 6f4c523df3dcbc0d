// @module-tag ci
/** Makes all typical mistakes at once on a real cluster, asks `gantry why` about each, and follows its advice. */
import { execFileSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ProblemList } from '../../../operations/why/problems.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { commandInProcess } from '../command-in-process.ts';
import { LocalCluster } from '../local-cluster.ts';
import { mistakes, password, refusedMistakes, workingObjects } from './mistakes.ts';
import { object } from './objects.ts';
import { applicationOf, outages } from './outages.ts';
import { pathSuite } from './path.suite.ts';

const cluster = new LocalCluster('why');
const fixable = mistakes.filter(({ fix }) => fix);

async function run(args: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await commandInProcess(args, {
    env: cluster.environment,
    timeoutMs: 240_000,
  });
  if (exitCode !== 0) throw new Error(`gantry ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

/** The namespace is not the default one, so a suggested command works only if it names it. */
const gantry = (words: string): Promise<string> => run([...words.split(' '), '-n', 'team']);

async function apply(objects: object[]): Promise<void> {
  const file = join(cluster.directory, 'objects.yaml');
  await writeFile(file, objects.map((each) => JSON.stringify(each)).join('\n---\n'));
  await run(['apply', '-f', file, '-n', 'team']);
}

/** Runs the last line of the diagnosis, as a shell would split it. */
async function followAdvice(ask: string, expected = /^ {2}gantry /): Promise<void> {
  const command = await eventuallyPasses(async () => {
    const last = (await gantry(`why ${ask}`)).split('\n').at(-1);
    expect(last).toMatch(expected);
    return last;
  });
  for (const step of command!.split(' && '))
    await run(
      execFileSync('sh', ['-c', `printf '%s\\n' ${step}`], { encoding: 'utf8' })
        .split('\n')
        .slice(1, -1),
    );
}

const untilHealthy = (ask: string): Promise<void> =>
  eventuallyPasses(async () => expect(await gantry(`why ${ask}`)).toMatch(/^\S+ is Healthy(?!.*Warning:)/s));

beforeAll(async () => {
  await cluster.up('--nodes', '1');
  await apply([
    object('v1 Namespace', 'team', {}),
    ...workingObjects,
    ...outages.flatMap(applicationOf),
    ...mistakes.flatMap(({ objects }) => objects),
  ]);
  await gantry('rollout status job/release');
  await gantry('rollout status deploy/store');
  for (const { name } of outages) await untilHealthy(`job/${name}-web`);
  await gantry('set env job/release MODE=bad');
  await gantry('set image deploy/store main=busybox:v2');
  for (const { commands = [], objects } of outages) {
    if (objects) await apply(objects);
    for (const command of commands) await gantry(command);
  }
}, 300_000);
afterAll(() => cluster.remove());

test.each(refusedMistakes)('apply refuses %s', async (_mistake, refused, error) => {
  await expect(apply([refused])).rejects.toThrow(error);
});

test.each(mistakes)('why names the cause of $mistake', async ({ ask, cause }) => {
  const text = await eventuallyPasses(async () => {
    const output = await gantry(`why ${ask}`);
    expect(output.split('\n').slice(0, 3).join('\n'), output).toMatch(cause);
    return output;
  });
  expect(text).toMatch(/\n {2}gantry .*$/);
  for (const unwanted of ['SCORE', password, '\u001b', '\u0007']) expect(text).not.toContain(unwanted);
});

test.each(outages)('why leads from a client to $outage, and names the fix', async ({ name, cause, fix }) => {
  const text = await eventuallyPasses(async () => {
    const output = await gantry(`why job/${name}-web`);
    expect(output, output).toMatch(cause);
    return output;
  });

  expect(text).not.toContain(password);
  await followAdvice(`job/${name}-web`, fix);
});

test('the agent reports the Services to which a task connects', async () => {
  await eventuallyPasses(async () =>
    expect(await gantry('get task/caller-0-0 -o jsonpath={.status.connectedServices[*].name}')).toBe('shop'),
  );
});

test('a stuck rollout shows the change that started it', async () => {
  expect(await gantry('why job/release')).toContain('containers.main.env.MODE.value: good → bad');
});

test("why connection checks the Service's target port", async () => {
  expect(await gantry('why connection deploy/plain svc/target')).toContain(
    'port 8080/TCP (the target of Service port 80): allowed, but the task listens on 8081, not on 8080',
  );
});

test('without an argument, why groups the problems by root cause', async () => {
  await eventuallyPasses(async () => {
    const { problems } = JSON.parse(await run(['why', '-o', 'json'])) as ProblemList;
    const affected = problems.find((problem) => problem.object.name === 'small')?.affected;
    expect(affected?.map((link) => link.object.kind).sort()).toEqual(['Ingress', 'Job', 'Service']);
    expect(problems.filter((problem) => ['full', 'shop'].includes(problem.object.name))).toEqual([]);
  });
  expect(await run(['why', '-n', 'default'])).toBe('No problems found in namespace default.');
});

test('the command for a full volume grows it', async () => {
  await followAdvice('ingress/full', /patch pvc\/small/);
});

test.each(fixable)('the suggested command is accepted for $mistake', ({ ask, fix }) =>
  followAdvice(ask, fix),
);

// The probes through a broken Ingress were failed requests of its job, which only a request that succeeds clears.
const isIngress = (ask: string): number => Number(ask.startsWith('ingress/'));
const repaired = fixable.map(({ ask }) => ask).sort((left, right) => isIngress(right) - isIngress(left));

test.each([...repaired, ...outages.map(({ name }) => `job/${name}-web`), 'pvc/small'])(
  '%s then recovers',
  untilHealthy,
);

test.each(['job/typo', 'job/image', 'job/files', 'job/ssd', 'job/queued', 'job/class', 'svc/local'])(
  'the command that is suggested for %s runs',
  (ask) => followAdvice(ask),
);

pathSuite(cluster);

// This comes last, because the job then takes all free CPU.
test('the suggested request fits', async () => {
  await followAdvice('job/huge', /--requests cpu=/);
  await untilHealthy('job/huge');
});
