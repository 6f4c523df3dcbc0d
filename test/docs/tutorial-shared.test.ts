// @module-tag release
/**
 * Runs the tutorial as a user without root, who administers one namespace of a cluster of three machines. The repository
 * is a private one in Gitea, whose signed webhook alone reports the branch of the preview.
 */
import { existsSync } from 'node:fs';
import { describe, it, onTestFinished } from 'vitest';
import { giteaLogin, giteaProgram, startGitea } from '../kit/gitea.ts';
import { howToInstall, needs, program } from '../kit/prerequisites.ts';
import type { Machine } from '../kit/world/machine.ts';
import { World, worldPrerequisites } from '../kit/world/world.ts';
import { addLaptop } from './tutorial-laptop.ts';
import { exampleRepository, openShell, runSteps, sharedSection, tutorialSteps } from './tutorial-steps.ts';

const gitea = { isMet: existsSync(giteaProgram), reason: `Gitea is not installed; ${howToInstall} release` };
const programs = ['initdb', 'buildah', 'curl', 'openssl', 'age'].map((name) => program(name));
const skippedSections = ['Run it and edit it', 'Create a namespace', 'Clean up', sharedSection];
const hosts = ['shop', 'feature-goodbye.shop', 'hooks'].map((name) => `${name}.example.com`).join(' ');

async function installCluster(world: World): Promise<{ server: Machine; node: Machine }> {
  const server = await world.add('shop1', 'public');
  const [, token = ''] = /--token (\S+)/.exec(await server.root.sh('gantry server')) ?? [];
  const nodes = [await world.add('shop2', 'public'), await world.add('shop3', 'public')] as const;
  for (const { root } of nodes) await root.sh(`gantry join ${server.address} --token ${token}`);
  return { server, node: nodes[1] };
}

describe('the tutorial on a shared cluster', needs(...worldPrerequisites, gitea, ...programs), () => {
  it('prints the output that the pages show', { timeout: 1_200_000 }, async () => {
    const world = await World.create();
    onTestFinished(() => world.remove(), 300_000);
    const laptop = await addLaptop(world);
    const { server, node } = await installCluster(world);
    const gitHost = world.servers.machine;
    for (const { root } of [laptop, gitHost]) await root.sh(`echo ${node.address} ${hosts} >>/etc/hosts`);
    const git = await startGitea(gitHost);
    await git.post('/user/repos', { name: 'shop', private: true, default_branch: 'main' });

    const { user, password } = giteaLogin;
    const steps = tutorialSteps({
      [exampleRepository]: `${git.url}/${user}/shop.git`,
      ':20443': '',
      'shop.localhost': 'shop.example.com',
      'gantry app create shop': '$& --secret git --interval 1h',
      // The first edit is skipped.
      Welcome: 'Hello',
    });
    await runSteps(
      await openShell(server.root),
      steps.filter(({ section }) => section === sharedSection),
    );

    const alice = laptop.user;
    await alice.write({
      '.kube/config': await server.root.sh('cat alice.kubeconfig'),
      '.netrc': `machine ${gitHost.address} login ${user} password ${password}\n`,
    });
    await alice.sh(
      `kubectl create secret generic git --from-literal=username=${user} --from-literal=password=${password}`,
    );
    const shell = await openShell(alice);
    const own = steps.filter(({ section }) => !skippedSections.includes(section));
    const preview = own.findIndex(({ section }) => section === 'Preview a branch');
    await runSteps(shell, own.slice(0, preview));
    await alice.sh(`gantry expose job/shop-deployer --host hooks.example.com
      curl -s --retry 60 --retry-delay 1 hooks.example.com`);
    const secret = atob(await alice.sh("gantry get secret shop-webhook -o jsonpath='{.data.secret}'"));
    const config = { url: 'http://hooks.example.com/', content_type: 'json', secret };
    await git.post(`/repos/${user}/shop/hooks`, { type: 'gitea', active: true, events: ['push'], config });
    await runSteps(shell, own.slice(preview));
  });
});
