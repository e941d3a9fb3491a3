/** Belay reads the URL itself, because nodemailer takes any of its options from the query, even a program to run. */
import { unescape as decoded } from 'node:querystring';
import { err, ok, type Result } from '../../../base/result.ts';

export interface MailServer {
  readonly host: string;
  readonly port: number;
  readonly encryption: 'tls' | 'starttls' | 'none';
  readonly login?: { readonly user: string; readonly pass: string };
}

/** The error says what the URL must be. */
export function parseSmtpUrl(text: string): Result<MailServer, string> {
  const url = /^smtps?:\/\/\S+$/i.test(text) ? URL.parse(text) : null;
  if (url === null || url.hostname === '' || url.port === '0' || url.pathname.length > 1 || url.hash !== '')
    return err(
      'a URL such as smtp://USER:PASSWORD@HOST:587 or smtps://HOST, with a percent-encoded password',
    );
  const implicit = url.protocol === 'smtps:';
  const plain = !implicit && url.search === '?starttls=false';
  if (url.search !== '' && !plain) return err('a URL without options, other than smtp://HOST?starttls=false');
  const [user, pass] = [decoded(url.username), decoded(url.password)];
  if ((user === '') !== (pass === '')) return err('a URL with both a user and a password, or neither');
  if (plain && pass !== '') return err('a URL without starttls=false, which would expose its password');
  return ok({
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port) || (implicit ? 465 : plain ? 25 : 587),
    encryption: implicit ? 'tls' : plain ? 'none' : 'starttls',
    ...(pass !== '' && { login: { user, pass } }),
  });
}
