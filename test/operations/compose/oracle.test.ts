// @module-tag ci
/** Compares how Gantry and `docker-compose config` read the corpus. */
import { posix } from 'node:path';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { goDurationMs } from '../../../lib/duration.ts';
import type { ComposeService } from '../../../operations/compose/file/service.ts';
import { needs, program, root } from '../../kit/prerequisites.ts';
import { corpus, corpusPath, projectIn, shellVariables } from './projects.ts';

type Amounts = { cpus?: number; memory?: string };
type FileMount = { source: string; target?: string; mode?: string };

interface DockerService {
  image?: string;
  user?: string;
  build?: {
    context: string;
    dockerfile?: string;
    dockerfile_inline?: string;
    target?: string;
    args?: object;
  };
  command: string[] | null;
  entrypoint: string[] | null;
  environment?: Record<string, string | null>;
  ports?: { target: number; published?: string; host_ip?: string; protocol: string }[];
  volumes?: { type: string; source?: string; target: string; read_only?: boolean }[];
  tmpfs?: string[];
  secrets?: FileMount[];
  configs?: FileMount[];
  healthcheck?: { test?: string[]; interval?: string; timeout?: string; retries?: number };
  depends_on?: Record<string, { condition: string; restart?: boolean }>;
  deploy?: { replicas?: number; resources?: { limits?: Amounts; reservations?: Amounts } };
  scale?: number;
  cpus?: number;
  mem_limit?: string;
}

function ours(service: ComposeService): object {
  const { image, build, command, entrypoint, healthCheck: check, deploy } = service;
  return {
    image,
    command,
    entrypoint,
    user: service.fields.user?.text(),
    build: build && [
      build.context,
      build.dockerfileInline ?? build.dockerfile ?? 'Dockerfile',
      build.target,
      build.args,
    ],
    environment: Object.fromEntries([...service.environment, ...service.fileEnvironment]),
    ports: service.ports.map((port) => [port.hostIp, port.published, port.target, port.protocol]),
    mounts: service.mounts.map((mount) => [mount.type, mount.source, mount.target, mount.readOnly]),
    files: [...service.secrets, ...service.configs].map((file) => [file.source, file.target, file.mode]),
    check: check && [check.command, check.intervalMs, check.timeoutMs, check.retries],
    dependencies: service.dependencies.map((each) => [each.service, each.condition, each.restarts]).sort(),
    deploy: [deploy.replicas, deploy.limits, deploy.reservations],
  };
}

function theirs(service: DockerService, active: readonly string[]): object {
  const { image, user, build, deploy, ports = [], volumes = [], tmpfs = [] } = service;
  const {
    test: [form, ...words] = [],
    interval = '30s',
    timeout = '30s',
    retries = 3,
  } = service.healthcheck ?? {};
  const integer = (text?: string, radix = 10) => (text ? Number.parseInt(text, radix) : undefined);
  const amounts = ({ cpus, memory }: Amounts = {}) => ({ cpus, memoryBytes: integer(memory) });
  const files = (directory: string, mounts: FileMount[] = []) =>
    mounts.map(({ source, target = source, mode }) => [
      source,
      posix.resolve(directory, target),
      integer(mode, 8),
    ]);
  return {
    image,
    user,
    command: service.command ?? undefined,
    entrypoint: service.entrypoint ?? undefined,
    build: build && [
      build.context,
      build.dockerfile_inline ?? build.dockerfile,
      build.target,
      build.args ?? {},
    ],
    environment: Object.fromEntries(
      Object.entries(service.environment ?? {}).filter(([, value]) => value !== null),
    ),
    ports: ports.map((port) => [port.host_ip, integer(port.published), port.target, port.protocol]),
    mounts: [
      ...volumes.map(({ type, source = '', target, read_only = false }) => [type, source, target, read_only]),
      ...tmpfs.map((text) => ['tmpfs', '', text.split(':')[0], false]),
    ],
    files: [...files('/run/secrets', service.secrets), ...files('/', service.configs)],
    check: form && [
      form === 'CMD' ? words : ['/bin/sh', '-c', ...words],
      goDurationMs(interval),
      goDurationMs(timeout),
      retries,
    ],
    dependencies: Object.entries(service.depends_on ?? {})
      .filter(([name]) => active.includes(name))
      .map(([name, { condition, restart = false }]) => [name, condition, restart]),
    deploy: [
      deploy?.replicas ?? service.scale ?? 1,
      amounts(deploy?.resources?.limits ?? { cpus: service.cpus, memory: service.mem_limit }),
      amounts(deploy?.resources?.reservations),
    ],
  };
}

describe('Docker Compose', needs(program('docker-compose'), root), () => {
  test.each(corpus)('reads the project %s as Gantry does', async (name) => {
    const cwd = corpusPath(name);
    // The program gets no network, no Docker daemon and none of the user's settings.
    const env = {
      ...shellVariables,
      PATH: process.env['PATH'],
      HOME: cwd,
      DOCKER_HOST: 'unix:///nonexistent',
    };
    const { stdout } = await execa({
      cwd,
      env,
      extendEnv: false,
    })`unshare -n docker-compose config --format json`;
    // The output is itself a Compose file, in which each $ is doubled.
    const config: { name: string; services: Record<string, DockerService> } = JSON.parse(
      stdout.replaceAll('$$', '$'),
    );
    const project = projectIn(cwd);
    const active = Object.keys(config.services);
    expect(project.name).toBe(config.name);
    expect(Object.fromEntries(project.services.map((service) => [service.name, ours(service)]))).toEqual(
      Object.fromEntries(active.map((key) => [key, theirs(config.services[key]!, active)])),
    );
  });
});
