// @module-tag release
/** The template ci, with git, make, gcc and buildah. */
import { renameSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import type { Workflow } from '../../../api/kinds/resources.ts';
import type { WorkingCopy } from '../../kit/git-server.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { IsolatedCluster } from '../programs/isolated-cluster.ts';
import { receivedAlerts, startAlertReceiver } from './alert-receiver.ts';
import { catalogUser, slow, until } from './catalog-user.ts';
import { imageNameOf } from './images.ts';

const source = (text: string) => `int puts(const char *); int main() { puts("${text}"); }\n`;
const Makefile = `object := $(XDG_CACHE_HOME)/$(firstword $(shell md5sum main.c)).o
test: $(object)
\tgcc -static -o shop $(object)
\t./shop | grep hello
\ttest ! -e /var/run/secrets/kubernetes.io && test ! -e /scripts
$(object):
\tgcc -c main.c -o $@
`;
const Dockerfile =
  'FROM compiler AS build\nCOPY main.c .\nRUN gcc -static -o /shop main.c\nFROM scratch\nCOPY --from=build /shop /\n';

describe('the template ci', { ...needs(program('make'), program('buildah')), ...slow }, () => {
  const cluster = new IsolatedCluster('template-ci', () => ['--nodes', '1']);
  const { gantry, withInput, create, loadImages, serveRepository } = catalogUser(cluster);
  const ended = new AbortController();
  afterAll(() => ended.abort());
  let repository: WorkingCopy;

  const runs = async (): Promise<Workflow[]> =>
    JSON.parse(await gantry('get workflows -l ci=ci -o json')).items;
  async function resultOf(commit: string) {
    const find = async () => (await runs()).find(({ spec }) => spec.arguments?.['commit'] === commit)!;
    await until(async () => expect((await find()).status?.phase).toMatch(/Complete|Failed/));
    const { metadata, spec, status } = await find();
    return { ...spec.arguments, phase: status?.phase, log: await gantry(`logs workflow/${metadata.name}`) };
  }

  it('tests a push at batch priority, and publishes an image that runs', async () => {
    await loadImages('ci');
    await startAlertReceiver(cluster);
    repository = await serveRepository(ended.signal);
    await withInput(`FROM ${imageNameOf('ci')}`, `build -t compiler -f - ${repository.directory}`);
    const commit = await repository.push({ 'main.c': source('hello'), Makefile, Dockerfile });
    await create('ci', 'ci', `git=${repository.url}`, 'publish=shop', 'intervalSeconds=3');
    expect(await resultOf(commit)).toMatchObject({
      phase: 'Complete',
      log: expect.stringContaining('gcc -c'),
    });
    expect(
      await cluster.field(
        '.items[*].spec.priorityClassName',
        'pods',
        '--field-selector=status.phase=Succeeded',
      ),
    ).toBe('batch batch');
    await cluster.kubectl(
      'run',
      'shop',
      `--image=shop:${commit.slice(0, 12)}`,
      '--restart=Never',
      '--',
      '/shop',
    );
    await until(async () => expect(await gantry('logs shop')).toBe('hello'));
  });

  it('shares its cache with another branch, and keeps the name of that branch as text', async () => {
    const branch = `it's/"$(id)",{a}`;
    await repository.git('checkout', '-b', branch);
    const result = await resultOf(await repository.push({}));
    expect(result).toMatchObject({ branch, phase: 'Complete', publish: false });
    expect(result.log).not.toContain('gcc -c');
  });

  it('alerts on a failed test and publishes nothing, and repeats no run after a restart', async () => {
    await repository.git('checkout', 'main');
    const commit = await repository.push({ 'main.c': source('bye') });
    await cluster.kubectl('delete', 'pod', 'ci-0-0', '--grace-period=0', '--force');
    expect(await resultOf(commit)).toMatchObject({ phase: 'Failed' });
    await until(async () => expect(await receivedAlerts(cluster)).toContain(commit.slice(0, 12)), 90_000);
    expect(await gantry('image list --stored')).not.toContain(commit.slice(0, 12));
    await until(
      async () =>
        expect((await runs()).map(({ spec }) => spec.ttlSecondsAfterFinished).sort()).toEqual([
          604800,
          undefined,
          undefined,
        ]),
      60_000,
    );
  });

  it('says why it cannot read the repository', async () => {
    renameSync(`${cluster.home}/shop.git`, `${cluster.home}/moved.git`);
    await until(
      async () => expect(await gantry('why application/ci').catch(String)).toContain('not exported'),
      120_000,
    );
  });

  it('takes its runs along when it is deleted', async () => {
    await gantry('app delete ci');
    await until(async () => expect(await runs()).toEqual([]), 60_000);
  });
});
