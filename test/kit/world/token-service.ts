/**
 * Issues the tokens that a world's registry demands. Like Docker Hub, it lets anyone pull a public repository, and
 * answers an anonymous request for more with a token that does not grant it.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { RequestListener } from 'node:http';
import { SignJWT } from 'jose';
import type { KeyPair } from '../../../api/server/access/pki.ts';

/** Pushes images, and reads the image and Git repositories below `private/`. */
export const worldLogin = 'user:secret';
export const tokenNames = { issuer: 'auth.docker.io', service: 'registry.docker.io' };

export function tokenService({ certPem, keyPem }: KeyPair): RequestListener {
  const header = { alg: 'ES256', x5c: [new X509Certificate(certPem).raw.toString('base64')] };
  return async ({ method, url = '', headers: { authorization } }, response) => {
    // Clients that try OAuth first then fall back to GET.
    if (method !== 'GET') return void response.writeHead(404).end();
    const isUser = authorization === `Basic ${btoa(worldLogin)}`;
    if (authorization && !isUser)
      return void response.writeHead(401).end('{"details":"incorrect username or password"}');
    const access = new URLSearchParams(url.split('?')[1]).getAll('scope').map((scope) => {
      const [type, name = '', wanted = ''] = scope.split(':');
      const isAllowed = (action: string) => isUser || (action === 'pull' && !name.startsWith('private/'));
      return { type, name, actions: wanted.split(',').filter(isAllowed) };
    });
    const token = await new SignJWT({ access, iss: tokenNames.issuer, aud: tokenNames.service })
      .setProtectedHeader(header)
      .setExpirationTime('5m')
      .sign(createPrivateKey(keyPem));
    response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify({ token, expires_in: 300 }));
  };
}
