/** Checks that a node can run builds although AppArmor restricts user namespaces, as on Ubuntu 24.04. */
import {
  type AppArmorHost,
  appArmorAdvice,
  BuilderProfile,
  restrictsUserNamespaces,
} from '../../nodeagent/builds/apparmor-profile.ts';
import { type Finding, findingsOf } from './finding.ts';
import { agentOf, type Host } from './host.ts';

const { ok, warning } = findingsOf('apparmor');

export async function checkAppArmor(host: Host): Promise<Finding[]> {
  const agent = agentOf(host);
  return host.runsAsRoot && agent && agent.driver !== 'unconfined'
    ? checkBuilderProfile(agent.runDirectory)
    : [];
}

export async function checkBuilderProfile(runDirectory: string, host?: AppArmorHost): Promise<Finding[]> {
  if (!(await restrictsUserNamespaces(host))) return [];
  const problem = await new BuilderProfile(runDirectory, host).check();
  const subject = 'user namespaces are restricted, and the profile that allows them for builds';
  return [
    problem === undefined
      ? ok(`${subject} compiles`)
      : warning(`${subject} does not compile: ${problem}`, appArmorAdvice),
  ];
}
