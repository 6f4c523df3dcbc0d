import { describe, expect, it } from 'vitest';
import { parseReference } from '../../../../api/kinds/tasks/image-reference.ts';
import { credentialsFor } from '../../../../api/registry/credentials.ts';
import { loginsInSecret, parseDockerConfig } from '../../../../api/registry/docker-config.ts';

const auth = (login: string): string => Buffer.from(login).toString('base64');

describe('a pull secret', () => {
  const loginsFor = (auths: object, image: string): string[] =>
    credentialsFor(loginsInSecret(JSON.stringify({ auths })), parseReference(image)!).map((login) =>
      Buffer.from(login.auth ?? '', 'base64').toString(),
    );

  it('returns only the logins that match the registry, most specific first', () => {
    const auths = {
      'https://index.docker.io/v1/': { auth: auth('hub:p') },
      'localhost:5000': { auth: auth('local:p') },
      'https://localhost:5000/v2/team': { username: 'team', password: 'p' },
      'localhost:50': { auth: auth('other:p') },
      empty: {},
    };
    expect(loginsFor(auths, 'localhost:5000/team/app:1')).toEqual(['team:p', 'local:p']);
    expect(loginsFor(auths, 'localhost:5000/other/app:1')).toEqual(['local:p']);
    expect(loginsFor(auths, 'busybox:latest')).toEqual(['hub:p']);
    expect(loginsFor(auths, 'localhost:5001/app:1')).toEqual([]);
  });

  it.each([
    ['*.example.com', 'registry.example.com/a', true],
    ['*.example.com', 'a.registry.example.com/a', false],
    ['*.example.com', 'example.com/a', false],
    ['*.example.com', 'registry.example.com:5000/a', false],
    ['*.example.com:5000', 'registry.example.com:5000/a', true],
    ['registry?.*.com/team', 'registry1.example.com/team/a', true],
    ['r*y.example.com', 'registry.example.com/a', true],
    ['r*x.example.com', 'registry.example.com/a', false],
    ['Registry.Example.com', 'registry.example.com/a', true],
    ['[::1]:5000', '[::1]:5000/a', true],
    [`${'*a'.repeat(100)}b.com`, `${'a'.repeat(200)}.com/a`, false],
  ])('for %s matches the image %s: %s', (host, image, isFor) => {
    expect(loginsFor({ [host]: { auth: auth('u:p') } }, image)).toEqual(isFor ? ['u:p'] : []);
  });

  it.each([
    ['without padding', auth('u:p:q').replace(/=+$/, ''), 'u:p:q'],
    [
      'broken into lines',
      `${auth('user:password').slice(0, 4)}\n${auth('user:password').slice(4)}`,
      'user:password',
    ],
    ['with zeros at its end', auth('u:p\0\0'), 'u:p'],
  ])('accepts an auth value %s', (_how, written, login) => {
    expect(loginsFor({ r: { auth: written } }, 'r.example/a')).toEqual([]);
    expect(loginsFor({ 'r.example': { auth: written } }, 'r.example/a')).toEqual([login]);
  });

  it('may hold tokens instead of a password', () => {
    const auths = { a: { auth: auth('u:'), identitytoken: 'id' }, b: { registrytoken: 'tok' } };
    expect(loginsInSecret(JSON.stringify({ auths }))).toEqual([
      { scope: 'a', identityToken: 'id' },
      { scope: 'b', registryToken: 'tok' },
    ]);
  });

  it('may use the legacy .dockercfg format', () => {
    expect(loginsInSecret(JSON.stringify({ 'r.example': { auth: auth('u:p') } }))).toHaveLength(1);
  });

  it.each([
    ['', 'JSON'],
    ['[', 'JSON'],
    ['null', 'Docker'],
    ['{"auths": 7}', 'auths'],
    ['{"auths": {"r.example": {"auth": "bm8gY29sb24="}}}', 'auths[r.example] has an invalid "auth" value'],
    ['{"auths": {"r.example": {}}, "credsStore": "desktop"}', 'credential store "desktop"'],
    ['{"credHelpers": {"r.example": "ecr-login"}}', 'credential store "ecr-login"'],
  ])('%j is rejected', (text, problem) => {
    expect(() => loginsInSecret(text)).toThrow(problem);
  });
});

it('parses the credential helpers of a Docker configuration', () => {
  const text = JSON.stringify({ auths: {}, credHelpers: { 'r.example': 'ecr-login' }, credsStore: 'pass' });
  expect(parseDockerConfig(text)).toEqual({
    logins: [],
    helpers: { byHost: { 'r.example': 'ecr-login' }, other: 'pass' },
  });
});
