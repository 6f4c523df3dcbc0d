/** Parses the URL of the cluster's mail server. */
import { unescape as percentDecode } from 'node:querystring';
import { bareHost } from '../../../../lib/ip-address.ts';

export interface SmtpServer {
  host: string;
  /** Unset for the default port. */
  port?: number;
  /** Whether the connection starts with TLS (`smtps://`), instead of upgrading with STARTTLS. */
  secure: boolean;
  auth?: { user: string; pass: string };
}

/** The limit is high enough for a URL whose password is a long token. */
const maxUrlLength = 8192;

/**
 * Returns undefined if the text is not an SMTP URL. The login ends at the last `@`, because providers issue
 * passwords that contain `/`, and users paste them without percent-encoding.
 */
export function parseSmtpUrl(text: string): SmtpServer | undefined {
  if (text.length > maxUrlLength) return undefined;
  const [, scheme = '', login = '', rest = ''] = /^(smtps?):\/\/(?:(.*)@)?(.+)$/i.exec(text.trim()) ?? [];
  if (!URL.canParse(`${scheme}://${rest}`)) return undefined;
  const { protocol, hostname, port } = new URL(`${scheme}://${rest}`);
  if (hostname === '') return undefined;
  const [user = '', pass = ''] = login.split(/:(.*)/).map((part) => percentDecode(part));
  return {
    host: bareHost(hostname),
    ...(port === '' ? {} : { port: Number(port) }),
    secure: protocol === 'smtps:',
    ...(user === '' ? {} : { auth: { user, pass } }),
  };
}
