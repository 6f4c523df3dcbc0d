/** OpenLDAP with the entries of directory.ldif, and LemonLDAP::NG as the OpenID Connect provider in front of it. */
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { createCertificateAuthority, issueCertificate } from '../../../api/server/access/pki.ts';
import { providerFetch } from '../../../lib/provider-fetch.ts';
import { eventually } from '../../kit/eventually.ts';
import { freePorts } from '../../kit/free-port.ts';
import { type Prerequisite, program, testTool } from '../../kit/prerequisites.ts';

const portal = '/usr/share/lemonldap-ng/portal';
const base = 'dc=example,dc=com';

export const ldapPrerequisites: Prerequisite[] = [
  ...['slapd', 'ldapmodify', 'plackup'].map(program),
  testTool(portal),
];

export interface LdapProvider {
  url: string;
  /** The PEM certificate of the CA that signed the provider's TLS certificate. */
  ca: string;
  /** Removes a user from a group in the directory. */
  removeMember(group: string, user: string): Promise<void>;
  stop(): Promise<void>;
}

interface ProviderClient {
  clientId: string;
  redirectUrl: string;
}

const manager = { dn: `cn=manager,${base}`, password: 'manager-password' };

export async function startLdapProvider(client: ProviderClient): Promise<LdapProvider> {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-ldap-'));
  const [ldapPort, port] = await freePorts(2);
  const [ldapUrl, url] = [`ldap://127.0.0.1:${ldapPort}`, `https://127.0.0.1:${port}`];
  const authority = await createCertificateAuthority();
  const { certPem, keyPem } = await issueCertificate(authority, {
    commonName: 'provider',
    hosts: ['127.0.0.1'],
    usage: 'server',
    days: 1,
  });
  for (const name of ['entries', 'sessions', 'locks']) mkdirSync(join(directory, name));
  for (const [name, text] of Object.entries({
    'tls.crt': certPem,
    'tls.key': keyPem,
    'slapd.conf': slapdConfig,
    'portal.ini': portalSettings,
    'lmConf-1.json': JSON.stringify(providerConfig(client, { url, ldapUrl })),
  }))
    writeFileSync(join(directory, name), text);

  const run = execa({ cwd: directory, env: { LLNG_DEFAULTCONFFILE: 'portal.ini' }, stderr: 'inherit' });
  await run`slapadd -f slapd.conf -l ${join(import.meta.dirname, 'directory.ldif')}`;
  const tls = ['--ssl', '1', '--ssl-key-file', 'tls.key', '--ssl-cert-file', 'tls.crt'];
  const listen = ['--host', '127.0.0.1', '--port', String(port)];
  const servers = [
    run({ reject: false })`slapd -f slapd.conf -h ${ldapUrl} -d 0`,
    run({ reject: false })`plackup --env deployment ${listen} ${tls} ${portal}/htdocs/index.psgi`,
  ];
  const stop = async (): Promise<void> => {
    for (const server of servers) server.kill('SIGKILL');
    await Promise.all(servers);
    rmSync(directory, { recursive: true, force: true });
  };
  const get = providerFetch({ ca: authority.certPem });
  try {
    const { ok } = await eventually('the provider responds', () =>
      get(`${url}/.well-known/openid-configuration`, { method: 'GET', headers: {} }),
    );
    if (!ok) throw new Error('the provider has not started; its log is above');
  } catch (error) {
    await stop();
    throw error;
  }
  const removeMember = async (group: string, user: string): Promise<void> => {
    const input = `dn: cn=${group},${base}\nchangetype: modify\ndelete: member\nmember: uid=${user},${base}\n`;
    await execa({ input })`ldapmodify -x -H ${ldapUrl} -D ${manager.dn} -w ${manager.password}`;
  };
  return { url, ca: authority.certPem, removeMember, stop };
}

const slapdConfig = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
directory entries
suffix ${base}
rootdn ${manager.dn}
rootpw ${manager.password}
access to attrs=userPassword by anonymous auth
access to * by * read
`;

const portalSettings = `[all]
logLevel = warn
userLogger = Lemonldap::NG::Common::Logger::Null
[configuration]
type = File
dirName = .
[portal]
templateDir = ${portal}/templates
languages = en
`;

function providerConfig(
  { clientId, redirectUrl }: ProviderClient,
  { url, ldapUrl }: { url: string; ldapUrl: string },
): object {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const storage = { Directory: 'sessions', LockDirectory: 'locks' };
  return {
    cfgNum: 1,
    cfgDate: 1,
    locationRules: { '127.0.0.1': { default: 'accept' } },
    portal: `${url}/`,
    domain: '127.0.0.1',
    key: 'example-only',
    globalStorage: 'Apache::Session::File',
    globalStorageOptions: storage,
    persistentStorage: 'Apache::Session::File',
    persistentStorageOptions: storage,
    localSessionStorage: '',
    whatToTrace: 'uid',
    authentication: 'LDAP',
    userDB: 'Same',
    passwordDB: 'Null',
    ldapServer: ldapUrl,
    ldapBase: base,
    ldapGroupBase: base,
    issuerDBOpenIDConnectActivation: 1,
    oidcServiceMetaDataIssuer: url,
    oidcServiceKeyIdSig: 'one',
    oidcServicePrivateKeySig: privateKey.export({ type: 'pkcs1', format: 'pem' }),
    oidcServicePublicKeySig: publicKey.export({ type: 'spki', format: 'pem' }),
    oidcRPMetaDataExportedVars: { [clientId]: { email: 'mail', groups: 'groups;string;always' } },
    oidcRPMetaDataOptionsExtraClaims: { [clientId]: { groups: 'groups' } },
    oidcRPMetaDataOptions: {
      [clientId]: {
        oidcRPMetaDataOptionsClientID: clientId,
        oidcRPMetaDataOptionsRedirectUris: redirectUrl,
        oidcRPMetaDataOptionsPublic: 1,
        oidcRPMetaDataOptionsRequirePKCE: 1,
        oidcRPMetaDataOptionsBypassConsent: 1,
        oidcRPMetaDataOptionsIDTokenSignAlg: 'RS256',
        oidcRPMetaDataOptionsIDTokenForceClaims: 1,
        oidcRPMetaDataOptionsIDTokenExpiration: 15,
        oidcRPMetaDataOptionsAllowOffline: 1,
      },
    },
  };
}
