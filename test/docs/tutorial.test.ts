// @module-tag release
/** Runs the tutorial on a local cluster. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { LocalCluster } from '../e2e/local-cluster.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { Shell } from '../kit/shell.ts';
import { publishTutorialImages } from './tutorial-images.ts';
import { endShell, prepareShell, runSteps, sharedSection, steps } from './tutorial-steps.ts';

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
    await prepareShell(shell, directory, { ...cluster.environment, CONTAINERS_REGISTRIES_CONF });
  });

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
