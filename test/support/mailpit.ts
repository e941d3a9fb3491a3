/** Mailpit, a real SMTP server from conda-forge, on loopback. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { vi } from 'vitest';
import { makeCertificate, type TestCertificate } from './certificates.ts';
import { installFromConda } from './kubernetes/tools.ts';
import { freePorts } from './stack.ts';

export const SMTP_PASSWORD = 'canary/p@ss%4711';
export const SMTP_LOGIN = `belay:${encodeURIComponent(SMTP_PASSWORD)}`;

export interface Mail {
  readonly Subject: string;
  readonly MessageID: string;
  readonly Username: string;
  readonly From: { readonly Address: string };
  readonly To: readonly { readonly Address: string }[];
  readonly Bcc: readonly unknown[];
  readonly Text: string;
  readonly HTML: string;
}

export interface Mailpit {
  /** `127.0.0.1:PORT` */
  readonly address: string;
  /** Oldest first. */
  mails(): Promise<readonly Mail[]>;
  latestHeaders(): Promise<Readonly<Record<string, readonly string[]>>>;
  close(): void;
}

export const installMailpit = (): Promise<string> => installFromConda('mailpit');

/** With `tls`, it requires encryption and the login. It accepts only recipients at example.com. */
export async function startMailpit(tls?: {
  readonly mode: 'starttls' | 'tls';
  readonly ca: TestCertificate;
  readonly name?: string;
}): Promise<Mailpit> {
  const prefix = await installMailpit();
  const cwd = mkdtempSync(path.join(os.tmpdir(), 'belay-mailpit-'));
  const [address, api] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const args = [
    ...['--smtp', address, '--listen', api, '--database', 'mail.db'],
    ...['--disable-version-check', '--smtp-disable-rdns', '--smtp-allowed-recipients', '@example\\.com$'],
  ];
  if (tls !== undefined) {
    const { cert, key } = await makeCertificate('mail', { issuer: tls.ca, names: [tls.name ?? '127.0.0.1'] });
    const files = {
      'smtp-tls-cert': cert,
      'smtp-tls-key': key,
      'smtp-auth-file': `belay:${SMTP_PASSWORD}\n`,
    };
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(path.join(cwd, name), text);
      args.push(`--${name}`, name);
    }
    args.push(`--smtp-require-${tls.mode}`);
  }
  const child = spawn(path.join(prefix, 'bin/mailpit'), args, { cwd, stdio: 'ignore' });
  const get = async <T>(route: string): Promise<T> =>
    (await fetch(`http://${api}/api/v1/${route}`)).json() as T;
  const mails = async (): Promise<readonly Mail[]> => {
    const { messages } = await get<{ messages: { ID: string }[] }>('messages');
    return Promise.all(messages.reverse().map(({ ID }) => get<Mail>(`message/${ID}`)));
  };
  await vi.waitFor(mails, 20_000);
  return {
    address,
    mails,
    latestHeaders: () => get('message/latest/headers'),
    close() {
      child.kill('SIGKILL');
      rmSync(cwd, { recursive: true, force: true, maxRetries: 3 });
    },
  };
}
