/** Tests creating and parsing join tokens, and the errors for values that are not join tokens. */
import { beforeAll, describe, expect, it } from 'vitest';
import {
  certificatesPinnedBy,
  createBootstrapToken,
  joinTokenOf,
  readJoinToken,
} from '../../../../api/meta/certificates/join-token.ts';
import { createCertificateAuthority } from '../../../../api/server/access/pki.ts';

let [own, other] = ['', ''];
let text: string;
const bootstrap = createBootstrapToken();

beforeAll(async () => {
  [own, other] = (await Promise.all([createCertificateAuthority(), createCertificateAuthority()])).map(
    ({ certPem }) => certPem,
  ) as [string, string];
  text = joinTokenOf(bootstrap, own);
});

describe('a join token', () => {
  it('is parsed back to its original value, even if it contains line breaks', () => {
    const broken = `${text.slice(0, 20)}\n  ${text.slice(20)}\n`;
    for (const given of [text, broken]) expect(readJoinToken(given)).toMatchObject(bootstrap);
  });

  it("selects only its own cluster's CA certificate from a bundle", () => {
    const token = readJoinToken(text);
    expect(certificatesPinnedBy(token, `${other}\n${own}`)?.trim()).toBe(own.trim());
    expect(certificatesPinnedBy(token, other)).toBeUndefined();
    expect(certificatesPinnedBy(token, 'nothing')).toBeUndefined();
  });

  it.each([
    ['', 'is empty'],
    ['abcdef.0123456789abcdef', 'lacks its third part'],
    ['abcdef.0123456789abcdef.kurz', 'is truncated: 39 characters are missing'],
    ['0123456789abcdef.47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU', 'is its beginning missing?'],
    ['K10deadbeef::server:secret', 'a k3s token'],
    ['SWMTKN-1-secret', 'a Docker Swarm token'],
    ['eyJhbGciOi.secret.secret', 'a service account token or another JWT'],
    ['ABCDEF.0123456789abcdef.47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU', 'invalid join token'],
  ])('%j is rejected: %s', (given, message) => {
    expect(() => readJoinToken(given)).toThrow(expect.objectContaining({ reason: 'BadRequest' }));
    expect(() => readJoinToken(given)).toThrow(message);
    expect(() => readJoinToken(given)).not.toThrow(/0123456789|secret$/);
  });
});
