/** Runs the real cosign with a local key, and with the transparency log and all other public services off. */
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

export interface Signer {
  publicKey: string;
  sign(image: string, ...flags: string[]): Promise<unknown>;
  attest(image: string): Promise<unknown>;
}

export async function createSigner(
  registry: { directory: string; caFile: string; user: string },
  name: string,
  keyType: 'ecdsa' | 'rsa' = 'ecdsa',
): Promise<Signer> {
  const cwd = join(registry.directory, name);
  mkdirSync(cwd);
  const env = { PATH: process.env['PATH'], HOME: cwd, COSIGN_PASSWORD: '', SSL_CERT_FILE: registry.caFile };
  const cosign = (...args: string[]) => execa('cosign', args, { cwd, env, extendEnv: false, input: '{}' });
  const [user, password] = registry.user.split(':');
  const common = [
    '--yes',
    '--key=cosign.key',
    '--use-signing-config=false',
    '--tlog-upload=false',
    `--registry-username=${user}`,
    `--registry-password=${password}`,
  ];
  if (keyType === 'rsa') {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeFileSync(join(cwd, 'rsa.pem'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
    await cosign('import-key-pair', '--key=rsa.pem', '--output-key-prefix=cosign');
  } else await cosign('generate-key-pair');
  return {
    publicKey: readFileSync(join(cwd, 'cosign.pub'), 'utf8'),
    sign: (image, ...flags) => cosign('sign', ...common, ...flags, image),
    attest: (image) => cosign('attest', ...common, '--predicate=-', '--type=https://example.com/scan', image),
  };
}
