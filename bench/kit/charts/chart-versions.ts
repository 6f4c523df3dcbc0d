/** Derives three versions of a chart: one to install, one to upgrade to, and one whose upgrade fails after its writes. */
import { existsSync } from 'node:fs';
import { cp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse } from 'yaml';
import type { GitServer, WorkingCopy } from '../../../test/kit/git-server.ts';

export type Version = 1 | 2 | 3;

/** Every version changes this ConfigMap, so its write shows which hooks run before the objects, and which after. */
export const marker = 'bench-marker';
export const failingHook = 'bench-failing-hook';

const configMap = (name: string, data: object): object => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name },
  data,
});

const failingJob = {
  apiVersion: 'batch/v1',
  kind: 'Job',
  metadata: {
    name: failingHook,
    annotations: { 'helm.sh/hook': 'post-upgrade', 'helm.sh/hook-weight': '1000' },
  },
  spec: {
    backoffLimit: 0,
    template: {
      spec: {
        restartPolicy: 'Never',
        containers: [{ name: 'main', image: 'false:1', imagePullPolicy: 'Never' }],
      },
    },
  },
};

/** Raises the last number of `major.minor.patch`. Most charts put the version into labels, and appVersion into images. */
function raised(version: unknown, by: number): string | undefined {
  if (version === undefined) return undefined;
  return String(version).replace(
    /^(v?\d+\.(?:\d+\.)?)(\d+)/,
    (_, start, last) => `${start}${Number(last) + by}`,
  );
}

/** A Git repository with the chart in `chart/`, and its values in `values.yaml`. */
export class ChartRepository {
  readonly copy: WorkingCopy;
  readonly #metadata: Record<string, unknown>;

  private constructor(copy: WorkingCopy, metadata: Record<string, unknown>) {
    this.copy = copy;
    this.#metadata = metadata;
  }

  /** The values are those of the file `FOLDER.values.yaml`, if it exists. */
  static async create(server: GitServer, name: string, folder: string): Promise<ChartRepository> {
    const copy = await server.repository(name);
    await cp(folder, join(copy.directory, 'chart'), { recursive: true, dereference: true });
    const values = `${folder}.values.yaml`;
    await copy.commit({ 'values.yaml': existsSync(values) ? await readFile(values) : {} });
    return new ChartRepository(copy, parse(await readFile(join(folder, 'Chart.yaml'), 'utf8')));
  }

  async push(number: Version): Promise<void> {
    const { version, appVersion } = this.#metadata;
    const objects = [
      configMap(marker, { version: String(number), [`only-in-${number}`]: 'true' }),
      configMap(number === 1 ? 'bench-removed' : 'bench-added', {}),
      ...(number === 3 ? [configMap('bench-added-by-failure', {}), failingJob] : []),
    ];
    await this.copy.push({
      'chart/Chart.yaml': {
        ...this.#metadata,
        version: raised(version, number - 1),
        appVersion: raised(appVersion, number - 1),
      },
      'chart/templates/bench.yaml': objects.map((object) => JSON.stringify(object)).join('\n---\n'),
    });
  }
}
