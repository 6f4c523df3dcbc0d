/**
 * Saves the proxy and CA variables from the environment of `gantry up`, `server` or `join`, and passes them
 * to the components that connect to hosts outside the cluster. A proxy URL can contain a password, so the
 * variables are in a file that only its owner can read, and never in the systemd unit or on a command line.
 */
import { dirname, join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import {
  caVariables,
  type Environment,
  type OutboundVariables,
  outboundVariables,
} from '../../lib/outbound/environment.ts';
import { parseProxy } from '../../lib/outbound/route.ts';
import type { Component, SupervisedHome } from '../component.ts';
import { readJson, writeJson } from './json-file.ts';

type Home = Pick<SupervisedHome, 'recordFile'>;

/**
 * The components that get the proxy variables. etcd does not, because it would send peer traffic through the
 * proxy.
 */
const outboundComponents = /^(apiserver|controllers|dashboard|node-.+)$/;

export const outboundFile = ({ recordFile }: Home): string => join(dirname(recordFile), 'outbound.json');

/** Returns the variables to save from a command's environment. Throws ApiError BadRequest for an invalid proxy URL. */
export function outboundSettingsOf(env: Environment): OutboundVariables {
  const given = outboundVariables(env);
  try {
    for (const name of ['HTTPS_PROXY', 'HTTP_PROXY'] as const) if (given[name]) parseProxy(name, given[name]);
  } catch (error) {
    throw new ApiError('BadRequest', messageOf(error));
  }
  // Make the paths absolute, because the working directory of the components is /.
  for (const name of caVariables)
    if (given[name])
      given[name] = given[name]
        .split(':')
        .map((path) => resolve(path))
        .join(':');
  return given;
}

/**
 * Saves the proxy and CA variables. An empty variable clears its saved value. An unset one keeps it, because sudo
 * drops variables.
 */
export async function saveOutboundSettings(home: Home, env: Environment): Promise<void> {
  const given = outboundSettingsOf(env);
  if (Object.keys(given).length === 0) return;
  const all = { ...(await readJson<OutboundVariables>(outboundFile(home))), ...given };
  await writeJson(outboundFile(home), Object.fromEntries(Object.entries(all).filter(([, value]) => value)));
}

export async function savedOutboundSettings(home: Home): Promise<OutboundVariables> {
  return outboundVariables((await readJson<Environment>(outboundFile(home))) ?? {});
}

/**
 * Adds the saved variables to the components that need them. `clusterAddresses` are the addresses and CIDRs
 * inside the cluster, which are added to NO_PROXY.
 */
export async function withOutboundSettings(
  components: readonly Component[],
  home: Home,
  clusterAddresses: readonly string[],
): Promise<Component[]> {
  const saved = await savedOutboundSettings(home);
  if (Object.keys(saved).length === 0) return [...components];
  if (saved.HTTPS_PROXY || saved.HTTP_PROXY)
    saved.NO_PROXY = [saved.NO_PROXY, '.svc', '.cluster.local', ...clusterAddresses]
      .filter(Boolean)
      .join(',');
  return components.map((component) =>
    outboundComponents.test(component.name)
      ? { ...component, env: { ...saved, ...component.env } }
      : component,
  );
}
