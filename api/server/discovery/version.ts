/** Returns the response to `GET /version`. */
import { commitInfo, gantryVersion, kubernetesMinor, withBuildMetadata } from '../../kinds/version.ts';

export function versionInfo(): Record<string, string> {
  return {
    major: '1',
    minor: String(kubernetesMinor),
    gitVersion: withBuildMetadata(`v1.${kubernetesMinor}.0+gantry.${gantryVersion}`),
    ...commitInfo,
    buildDate: '1970-01-01T00:00:00Z',
    goVersion: `node${process.versions.node}`,
    compiler: 'v8',
    platform: `${process.platform}/${process.arch === 'x64' ? 'amd64' : process.arch}`,
  };
}
