/** Checks that the controller tutorial quotes its example files exactly, and follows its steps. */
import { expect, it, onTestFinished } from 'vitest';
import { ControllerRuntime, Job } from '../../client/index.ts';
import { CronTab, cronTabController } from '../../docs/examples/crontab-controller.ts';
import { commandLine } from '../cli/command-line.ts';
import { textOf } from '../structure/source-tree.ts';

/** Returns an example file with the imports that it has in a project that installs the npm package. */
const published = (file: string): string =>
  textOf(`docs/examples/${file}`)
    .replace(/'[./]+client\/index\.ts'/, "'gantry'")
    .replace(/'[./]+cluster\/testing\/index\.ts'/, "'gantry/testing'")
    .replace(/'[./]+scheduler\/library\/index\.ts'/, "'gantry/scheduler'")
    .replace("'../crontab-controller.ts'", "'./crontab-controller.js'");

it('every TypeScript and YAML block of the tutorial equals an example file', () => {
  const blocks = textOf('docs/extending/controller-tutorial.md').matchAll(
    /^(.*)\n\n```(?:ts|yaml)\n([\s\S]*?)^```$/gm,
  );
  const files = [
    'crontab/crd.yaml',
    'crontab-controller.ts',
    'crontab/crontab-controller.test.ts',
    'crontab/main.ts',
    'crontab/hello.yaml',
    'crontab/deploy.yaml',
  ];
  expect([...blocks].map(([, caption, code]) => [caption, code])).toEqual(
    files.map((file) => [`Create \`${file.replace('crontab/', '')}\`:`, published(file)]),
  );
});

it('the page on scheduler plugins quotes the custom scheduler exactly', () => {
  expect(textOf('docs/extending/scheduler-plugins.md')).toContain(published('custom-scheduler.ts'));
});

it('the controller works with only the permissions of its service account', async () => {
  const cli = await commandLine();
  const { cluster } = cli;
  const { client, clock, random } = cluster;
  const account = cluster.clientAs({
    name: 'system:serviceaccount:crontab-system:crontab-controller',
    groups: ['system:serviceaccounts', 'system:authenticated'],
  });
  const runtime = new ControllerRuntime({ client: account, clock, random, component: 'crontabs' });
  onTestFinished(async () => {
    await runtime.stop({ graceMs: 0 });
    await cli.stop();
  });
  const succeed = async (command: string, file?: string): Promise<void> => {
    const stdin = file === undefined ? '' : textOf(`docs/examples/crontab/${file}`);
    expect(await cli.gantry(command, { stdin })).toMatchObject({ code: 0, err: '' });
    if (runtime.hasSynced) await cluster.settle([runtime]);
  };

  await succeed('apply -f -', 'crd.yaml');
  await succeed('wait crd/crontabs.stable.example.com --for=condition=Established');
  await succeed('apply -f -', 'deploy.yaml');
  const started = runtime.add(cronTabController).start();
  await cluster.until(() => runtime.hasSynced);
  await started;

  const key = { namespace: 'default', name: 'hello' };
  await succeed('apply -f -', 'hello.yaml');
  expect((await client.get(CronTab, key)).status?.labelSelector).toBe('gantry.dev/job=hello');
  await succeed('scale crontab hello --replicas 3');
  const job = await client.get(Job, key);
  expect(job.spec.replicas).toBe(3);
  // The default, foreground deletion, needs the garbage collector, which does not run here.
  await succeed('delete job hello --cascade background');
  expect((await client.get(Job, key)).metadata.uid).not.toBe(job.metadata.uid);
  await succeed('get crontabs,jobs');
  await succeed('tree crontab/hello');
});
