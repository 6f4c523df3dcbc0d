// @module-tag release
/** Runs the tutorial on a local cluster, with the command that the release archive installs. */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { LocalCluster } from '../e2e/local-cluster.ts';
import { releaseArtifacts } from '../e2e/release/artifacts.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { Shell } from '../kit/shell.ts';
import { publishTutorialImages } from './tutorial-images.ts';
import { cacheNpmPackage, endShell, prepareShell, runSteps, sharedSection, steps } from './tutorial-steps.ts';

const programs = ['initdb', 'buildah', 'docker-registry', 'curl', 'openssl', 'age'];

describe('the tutorial', needs(...programs.map((name) => program(name))), () => {
  let cluster: LocalCluster;
  let shell: Shell;
  let registry: TestRegistry;
  let directory = '';

  beforeAll(async () => {
    cluster = new LocalCluster('dev');
    shell = new Shell();
    directory = await mkdtemp(join(tmpdir(), 'gantry-tutorial-'));
    registry = await new TestRegistry(directory).up({ open: true });
    const CONTAINERS_REGISTRIES_CONF = await publishTutorialImages(registry, directory);
    const prefix = join(directory, 'installed');
    await chmod(directory, 0o755);
    await execa('sh', [join(await releaseArtifacts(), 'install.sh'), '--prefix', prefix]);
    const env = { ...cluster.environment, ...(await cacheNpmPackage(directory)), CONTAINERS_REGISTRIES_CONF };
    await prepareShell(shell, directory, env, [join(prefix, 'bin/gantry')]);
  }, 1_200_000);

  afterAll(async () => {
    await endShell(shell);
    await cluster.remove();
    await registry.down();
    await rm(directory, { recursive: true, force: true });
  });

  it('prints the output that the page shows, and leaves nothing behind', { timeout: 1_200_000 }, async () => {
    expect(steps.length).toBeGreaterThan(10);
    await runSteps(
      shell,
      steps.filter(({ section }) => section !== sharedSection),
    );
    expect(cluster.traces()).toEqual([]);
  });
});
