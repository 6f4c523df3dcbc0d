/** `gantry version`: prints the client version and, unless --client is set, the server version. */

import { commitInfo } from '../../api/kinds/version.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';
import { clientVersion } from '../version.ts';

export interface VersionOptions {
  client?: boolean;
  output?: string;
}

interface Version {
  gitVersion?: string;
  gitCommit?: string;
  gitTreeState?: string;
}

function textOf({ gitVersion, gitCommit = '', gitTreeState }: Version): string {
  // Servers before 0.2.0 put their build ID, which is shorter than a commit, into this field.
  if (gitCommit.length < 40) return `${gitVersion}`;
  return `${gitVersion} (commit ${gitCommit.slice(0, 9)}${gitTreeState === 'dirty' ? ', modified' : ''})`;
}

export const version: CommandFunction<VersionOptions> = async ({ io, session }, _args, options) => {
  const versions: { clientVersion: Version; serverVersion?: Version } = {
    clientVersion: { gitVersion: clientVersion, ...commitInfo },
  };
  if (!options.client) {
    const { client } = await session();
    versions.serverVersion = (await client.raw('/version')) as Version;
  }
  if (options.output === 'json') io.out(`${JSON.stringify(versions, null, 2)}\n`);
  else if (options.output === 'yaml')
    io.out((await import('../../operations/apply/yaml-text.ts')).toYaml(versions));
  else if (options.output !== undefined) throw new UsageError('-o: expected json or yaml');
  else {
    io.out(`Client: ${textOf(versions.clientVersion)}\n`);
    if (versions.serverVersion) io.out(`Server: ${textOf(versions.serverVersion)}\n`);
  }
  return 0;
};
