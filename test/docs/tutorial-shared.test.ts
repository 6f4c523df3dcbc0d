// @module-tag release
/**
 * Runs the tutorial as a user without root, who administers one namespace of a cluster of three machines. The repository
 * is a private one in Gitea, whose signed webhook alone reports the branch of the preview.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { separateMachines } from '../e2e/separate-machines.ts';
import { giteaLogin, giteaProgram, startGitea, withoutRoot } from '../kit/gitea.ts';
import { howToInstall, needs, program, root } from '../kit/prerequisites.ts';
import { TestRegistry } from '../kit/registry.ts';
import { Shell } from '../kit/shell.ts';
import { publishTutorialImages } from './tutorial-images.ts';
import {
  cacheNpmPackage,
  endShell,
  localSections,
  prepareShell,
  runSteps,
  sharedSection,
  steps,
} from './tutorial-steps.ts';

const gitea = { isMet: existsSync(giteaProgram), reason: `Gitea is not installed; ${howToInstall} release` };
const programs = ['initdb', 'buildah', 'docker-registry', 'curl', 'openssl', 'age', 'socat'].map((name) =>
  program(name),
);

describe('the tutorial on a shared cluster', needs(root, gitea, ...programs), () => {
  it('prints the output that the page shows', { timeout: 1_200_000 }, async () => {
    const { machines, remove } = await separateMachines('shop1', 'shop2', 'shop3', 'laptop');
    onTestFinished(remove, 300_000);
    const { shop1, shop2, shop3, laptop } = machines;
    const [, token = ''] =
      /--token (\S+)/.exec((await shop1.run('server', '--node-name', 'shop1')).stdout) ?? [];
    for (const node of [shop2, shop3])
      await node.run('join', shop1.address, '--token', token, '--node-name', node.name);
    const server = await startGitea(laptop, `http://${shop2.address}`);
    onTestFinished(server.stop);
    await server.post('/user/repos', { name: 'shop', private: true, default_branch: 'main' });

    const administrator = new Shell(shop1.enter);
    onTestFinished(() => administrator.end());
    await prepareShell(administrator, shop1.directory, {
      HOME: shop1.directory,
      KUBECONFIG: join(shop1.directory, 'kubeconfig'),
    });
    await runSteps(
      administrator,
      steps.filter(({ section }) => section === sharedSection),
    );

    // The machines have no route to Docker Hub, so the user copies the images from a registry that socat passes on.
    const registry = await new TestRegistry(laptop.directory).up({ open: true });
    onTestFinished(() => registry.down());
    const socket = join(laptop.directory, 'registry.sock');
    for (const relay of [
      execa('socat', [`UNIX-LISTEN:${socket},fork`, `TCP:${registry.host}`]),
      laptop.start(
        'socat',
        `TCP-LISTEN:${registry.host.split(':')[1]},bind=127.0.0.1,fork`,
        `UNIX:${socket}`,
      ),
    ]) {
      relay.catch(() => {});
      onTestFinished(() => void relay.kill());
    }
    const { user, password } = giteaLogin;
    const repository = `${server.url}/${user}/shop.git`;
    writeFileSync(
      join(laptop.directory, '.netrc'),
      `machine ${laptop.address} login ${user} password ${password}\n`,
    );
    const shell = new Shell([...laptop.enter, ...withoutRoot]);
    onTestFinished(() => endShell(shell));
    await prepareShell(shell, laptop.directory, {
      ...(await cacheNpmPackage(laptop.directory)),
      HOME: laptop.directory,
      KUBECONFIG: join(shop1.directory, 'alice.kubeconfig'),
      CONTAINERS_REGISTRIES_CONF: await publishTutorialImages(registry, laptop.directory),
      repository,
      address: shop3.address,
    });
    const run = async (script: string): Promise<string> => {
      const { exitCode, output } = await shell.run(['eval', script]);
      expect(exitCode, output).toBe(0);
      return output;
    };
    expect(await run('id -u')).toBe('65534\n');
    await run('gantry image copy node:22-slim postgres:16');
    await run(
      `kubectl create secret generic git --from-literal=username=${user} --from-literal=password=${password}`,
    );

    const own = steps
      .filter(({ section }) => ![sharedSection, ...localSections].includes(section))
      .map((step) => ({
        ...step,
        code: step.code.replace('gantry app create shop', '$& --secret git --interval 1h'),
        shown: step.shown.replace('Welcome', 'Hello'),
      }));
    const preview = own.findIndex(({ section }) => section === 'Preview a branch');
    await runSteps(shell, own.slice(0, preview));
    await run('gantry expose job/shop-deployer --host hooks.example.com');
    await run(
      'curl -s --noproxy "*" --retry 60 --retry-delay 1 --resolve hooks.example.com:80:$address hooks.example.com',
    );
    const secret = atob(await run("gantry get secret shop-webhook -o jsonpath='{.data.secret}'"));
    const config = { url: 'http://hooks.example.com/', content_type: 'json', secret };
    await server.post(`/repos/${user}/shop/hooks`, { type: 'gitea', active: true, events: ['push'], config });
    await runSteps(shell, own.slice(preview));
  });
});
