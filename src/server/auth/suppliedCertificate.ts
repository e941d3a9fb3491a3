/** A listener certificate from files that another program renews. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import type { Clock } from '../../base/clock.ts';
import { type BelayError, usage } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import type { Millis } from '../../base/units.ts';
import type { RepeatedTasks } from '../../engine/tasks.ts';
import { decodeTextOrThrow } from '../../model/input/encoding.ts';
import { reloadFiles } from '../core/reloadFiles.ts';
import type { ListenerCertificate } from './listenerCertificate.ts';

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** Throws `Usage` for an unusable pair. Later, an unusable pair is logged and the previous one stays in use. */
export async function suppliedCertificate(
  {
    clock,
    backgroundTasks,
    log,
  }: { readonly clock: Clock; readonly backgroundTasks: RepeatedTasks; readonly log: Log },
  files: CertificateFiles,
): Promise<ListenerCertificate> {
  const first = await readPair(files);
  // Not fatal: the control plane must keep managing its databases.
  if (!isCurrent(first, clock.now()))
    log.warn('the API certificate is expired or not yet valid', { file: files.certFile });
  const keep: ListenerCertificate['keep'] = (server) => {
    let served = first;
    const apply = (pem: string): void => {
      if (!isCurrent(pem, clock.now())) throw unusable(`${files.certFile} is expired or not yet valid`);
      if (pem === served) return;
      server.setSecureContext({ key: pem, cert: pem });
      served = pem;
      log.info('reloaded the API certificate', { file: files.certFile });
    };
    return reloadFiles(
      { backgroundTasks, log },
      'the API keeps its previous certificate',
      () => readPair(files),
      apply,
    );
  };
  return { pem: first, keep };
}

function isCurrent(pem: string, now: Millis): boolean {
  const { validFromDate, validToDate } = new X509Certificate(pem);
  return validFromDate.getTime() <= now && now < validToDate.getTime();
}

/** The chain and the key as one PEM. */
async function readPair({ certFile, keyFile }: CertificateFiles): Promise<string> {
  const chain = await parseFile(certFile, 'a PEM certificate chain', (cert) => {
    createSecureContext({ cert });
    return { pem: cert, leaf: new X509Certificate(cert) };
  });
  const key = await parseFile(keyFile, 'an unencrypted PEM private key', (text) => createPrivateKey(text));
  if (!chain.leaf.checkPrivateKey(key))
    throw unusable(`the key in ${keyFile} does not match the first certificate in ${certFile}`);
  return `${key.export({ type: 'pkcs8', format: 'pem' })}${chain.pem}`;
}

async function parseFile<T>(file: string, expected: string, parse: (text: string) => T): Promise<T> {
  const bytes = await readFile(file).catch((error: NodeJS.ErrnoException) => {
    throw unusable(`cannot read ${file}: ${error.code}`);
  });
  try {
    return parse(decodeTextOrThrow(bytes));
  } catch {
    throw unusable(`${file} is not ${expected}`);
  }
}

const unusable = (message: string): BelayError =>
  usage(
    message,
    'pass the server certificate followed by its intermediates in --tls-cert-file, and its key in --tls-key-file',
  );
