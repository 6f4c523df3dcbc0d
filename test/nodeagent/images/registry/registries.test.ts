import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseReference } from '../../../../api/kinds/tasks/image-reference.ts';
import {
  endpointsOf,
  type Registries,
  readRegistries,
  registriesOf,
  settingsFor,
} from '../../../../nodeagent/images/registry/registries.ts';

const urls = (registries: Registries, image: string): string[] =>
  endpointsOf(registries, parseReference(image)!).map(({ url, repository }) => `${url}/${repository}`);

/** A registries file with every field that k3s documents. */
const yaml = `
mirrors:
  docker.io:
    endpoint:
      - "http://registry.example:5000"
      - https://second.example/v2/
      - https://index.docker.io/v2
    rewrite:
      "^library/(.*)": "hub/$\{1}"
  "*":
    endpoint: [cache.example/proxy/v2]
configs:
  registry.example:5000:
    auth:
      username: robot
      password: 0123456
    tls:
      ca_file: /ca
      cert_file: /cert
      key_file: /key
  "https://index.docker.io/v2":
    auth: {auth: aHViOnNlY3JldA==}
  quay.example:
  "*":
    tls: {insecure_skip_verify: yes}
`;

describe('the registries file', () => {
  it('is read as k3s reads it', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'gantry-registries-'));
    writeFileSync(join(directory, 'registries.yaml'), yaml);
    const registries = await readRegistries(join(directory, 'registries.yaml'));
    rmSync(directory, { recursive: true });
    expect(registries.warnings).toEqual([]);
    expect(urls(registries, 'busybox:1')).toEqual([
      'http://registry.example:5000/v2/hub/busybox',
      'https://second.example/v2/hub/busybox',
      'https://registry-1.docker.io/v2/library/busybox',
    ]);
    expect(urls(registries, 'far.example/a')).toEqual([
      'https://cache.example/proxy/v2/a',
      'https://far.example/v2/a',
    ]);
    const logins = endpointsOf(registries, parseReference('busybox')!).map(({ login }) => login?.auth);
    expect(logins.map((auth = '') => Buffer.from(auth, 'base64').toString())).toEqual([
      'robot:0123456',
      '',
      'hub:secret',
    ]);
    expect(settingsFor(registries, 'registry.example:5000')).toMatchObject({
      caFile: '/ca',
      certFile: '/cert',
      keyFile: '/key',
    });
    expect(settingsFor(registries, 'else.example')).toEqual({ verify: false });
    expect(settingsFor(registries, 'quay.example')).toEqual({});
  });

  it('leaves a registry without an entry at its defaults', () => {
    expect(urls(registriesOf(null), 'registry.example/a')).toEqual(['https://registry.example/v2/a']);
    expect(urls(registriesOf(''), '[::1]:5000/a')).toEqual(['https://[::1]:5000/v2/a']);
    expect(settingsFor(registriesOf({}), 'registry.example')).toBeUndefined();
  });

  it('produces warnings for unknown fields', () => {
    const { warnings } = registriesOf({ mirror: {}, configs: { a: { tls: { cafile: 'x' } } } });
    expect(warnings).toEqual([
      'mirror is an unknown field and was ignored: did you mean mirrors?',
      'configs[a].tls.cafile is an unknown field and was ignored: did you mean ca_file?',
    ]);
  });

  it.each([
    [{ mirrors: [] }, 'mirrors must be a map'],
    [{ mirrors: { a: { endpoint: 'x' } } }, 'mirrors[a].endpoint must be'],
    [{ mirrors: { a: { endpoint: ['--help'] } } }, 'mirrors[a].endpoint must be'],
    [{ mirrors: { a: { endpoint: ['ftp://a'] } } }, 'mirrors[a].endpoint must be'],
    [{ mirrors: { a: { rewrite: { '(': 'b' } } } }, 'mirrors[a].rewrite[(] must be'],
    [{ mirrors: { 'a b': {} } }, 'mirrors[a b] must be'],
    [{ configs: { a: { tls: { ca_file: 7 } } } }, 'configs[a].tls.ca_file must be'],
    [{ configs: { a: { tls: { cert_file: '/c' } } } }, 'configs[a].tls must be configured with both'],
    [
      { configs: { a: { tls: { insecure_skip_verify: 'maybe' } } } },
      'insecure_skip_verify must be true or false',
    ],
    [{ configs: { a: { auth: { auth: 'bm8gY29sb24=' } } } }, 'configs[a].auth has an invalid "auth" value'],
  ])('with %j is rejected, and the error names the field', (content, problem) => {
    expect(() => registriesOf(content)).toThrow(problem);
  });
});
