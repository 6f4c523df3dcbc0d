import { chmodSync, existsSync, symlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Job } from '../../../api/kinds/resources.ts';
import { hostPortsAnnotation } from '../../../api/kinds/services/host-ports.ts';
import { hostAccessAnnotation } from '../../../api/kinds/tasks/access-grant.ts';
import { copyAnnotation } from '../../../api/kinds/tasks/compose-annotations.ts';
import { convertProject } from '../../../operations/compose/objects/convert.ts';
import { app, converted } from './conversion.ts';
import { directoryWith, projectIn } from './projects.ts';

const local = { local: true };
const nested = {
  'compose.yaml': `services:
  app: {image: a, volumes: ["./data:/data"]}
  web: {image: a, volumes: ["./data/uploads:/uploads:ro"]}`,
};

test.each([
  ['/var/run/docker.sock:/var/run/docker.sock', 'the Docker socket cannot be mounted'],
  ['{type: bind, source: ./data, target: /d, bind: {create_host_path: false}}', 'data does not exist'],
  ['/mnt:/mnt:rshared', 'needs privileged: true'],
])('%s is refused on every cluster', async (volume, message) => {
  for (const options of [{}, local])
    await expect(converted(app(`volumes: [${volume}]`), options)).rejects.toThrow(message);
});

describe('on a cluster of other machines', () => {
  test('a directory inside one that becomes a claim is part of that claim', async () => {
    const { names, container } = await converted(nested);
    expect(names('PersistentVolumeClaim')).toEqual(['data']);
    expect(container('web').volumeMounts).toEqual([
      { name: 'data', mountPath: '/uploads', subPath: 'uploads', readOnly: true },
    ]);
  });

  test('a claim also appears inside the copy of a directory above it', async () => {
    const { container } = await converted({ ...nested, 'data/seed.txt': '' });
    expect(container('app').volumeMounts).toContainEqual({
      name: 'data-uploads',
      mountPath: '/data/uploads',
    });
  });

  test('a missing directory with a dot becomes a claim, whose size the mount can set', async () => {
    const { find, warnings } = await converted(
      app('volumes: [./a.com:/a, {type: bind, source: b, target: /b, x-gantry: {size: 20Gi}}]'),
    );
    expect(warnings.map((text) => text.includes('it holds 1Gi'))).toEqual([true, false]);
    expect(find('PersistentVolumeClaim', 'a-com')).toBeDefined();
    expect(find('PersistentVolumeClaim', 'b')?.spec).toMatchObject({
      resources: { requests: { storage: '20Gi' } },
    });
  });

  test('writable and private files are copied for the container, and lost writes give a warning', async () => {
    const directory = directoryWith({
      ...app('volumes: [./conf:/etc/app, ./a.json:/a, ./a.json:/b:ro, ./key:/key:ro]'),
      'conf/app.conf': '',
      'a.json': '{}',
      key: '',
    });
    chmodSync(join(directory, 'key'), 0o600);
    const warnings: string[] = [];
    const { objects } = await convertProject(projectIn(directory, warnings));
    const { metadata, spec } = (objects.at(-1)!.object as Job).spec.template;
    expect(metadata?.annotations?.[copyAnnotation]).toBe('app,a,key');
    expect(spec.volumes?.at(-1)?.secret?.defaultMode).toBe(0o600);
    expect(spec.containers[0]?.volumeMounts?.at(-1)?.readOnly).toBe(true);
    expect(warnings).toEqual(Array(2).fill(expect.stringContaining('what it writes there is lost')));
  });

  test('a writable database file is refused', async () => {
    await expect(converted({ ...app('volumes: [./app.db:/app.db]'), 'app.db': '' })).rejects.toThrow(
      'is a database',
    );
  });

  test('no job is granted access to its node', async () => {
    const { find } = await converted(app('volumes: [/srv/media:/media]', 'privileged: true'));
    expect(find('Job', 'app')?.metadata.annotations?.[hostAccessAnnotation]).toBeUndefined();
  });
});

describe('on a local cluster', () => {
  test('the job is granted exactly its paths and privileges, and the conversion creates nothing', async () => {
    const { find, conversion, warnings } = await converted(
      app(
        'volumes: [./data:/data, /usr/share:/share:ro, ~/gantry-missing:/home]',
        'cap_add: [NET_ADMIN, CHOWN]',
      ),
      local,
    );
    const data = join(conversion.project.directory, 'data');
    expect(JSON.parse(find('Job', 'app')?.metadata.annotations?.[hostAccessAnnotation] ?? '')).toEqual([
      `hostPath:${data}:rw`,
      'hostPath:/usr/share:ro',
      `hostPath:${homedir()}/gantry-missing:rw`,
      'capability:NET_ADMIN',
    ]);
    expect([warnings, existsSync(data)]).toEqual([[], false]);
  });

  test('a path inside a writable mount is a subPath, so that a link cannot redirect it', async () => {
    const { job, container, conversion } = await converted(nested, local);
    expect(job('web').template.spec.volumes?.[0]?.hostPath?.path).toBe(
      join(conversion.project.directory, 'data'),
    );
    expect(container('web').volumeMounts?.[0]).toMatchObject({ subPath: 'uploads', readOnly: true });
  });

  test('a named volume that is bound to a directory is that directory, unless its claim is kept', async () => {
    const files = app(
      'volumes: [media:/media]\nvolumes: {media: {driver_opts: {type: none, o: bind, device: /srv/films}}}',
    );
    const volumesOf = async (keptClaims: Set<string>) =>
      (await converted(files, { local: true, keptClaims })).job('app').template.spec.volumes;
    expect(await volumesOf(new Set())).toEqual([{ name: 'media', hostPath: { path: '/srv/films' } }]);
    expect(await volumesOf(new Set(['media']))).toEqual([
      { name: 'media', persistentVolumeClaim: { claimName: 'media' } },
    ]);
  });

  test('a link that a container may have made gives a warning', async () => {
    const directory = directoryWith({ ...nested, 'data/file': '' });
    symlinkSync('/usr', join(directory, 'data/uploads'));
    const warnings: string[] = [];
    await convertProject(projectIn(directory, warnings), local);
    expect(warnings).toEqual([expect.stringContaining('mounts /usr, through a symbolic link')]);
  });

  test('published ports keep their address, range and protocol', async () => {
    const { conversion, warnings } = await converted(
      app('ports: ["8080:80", "90", "0.0.0.0:53-54:53-54/udp", "192.0.2.1:81:81", "[::1]:82:82"]'),
      local,
    );
    expect(
      conversion.objects.flatMap(({ object }) => object.metadata.annotations?.[hostPortsAnnotation] ?? []),
    ).toEqual([
      '8080:8080/tcp,0:90/tcp,0.0.0.0:53:53/udp,0.0.0.0:54:54/udp',
      '192.0.2.1:81:81/tcp,[::1]:82:82/tcp',
    ]);
    expect(warnings).toEqual([]);
  });
});
