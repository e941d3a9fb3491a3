import { X509Certificate } from 'node:crypto';
import { attempt } from '../../../base/attempt.ts';

/** Why an X.509 user cannot log in with this PEM file. Drivers report only a failed handshake or login. */
export function loginProblem(pem: string | undefined, username: string): string | undefined {
  if (pem === undefined) return `${username} logs in with a certificate; add --certificate FILE`;
  const subject = subjectOf(pem);
  if (subject === undefined || !pem.includes('PRIVATE KEY-----'))
    return 'the file of --certificate must contain both the private key and the certificate, in PEM format';
  if (subject === username) return undefined;
  return `the certificate's subject is ${subject}, but the username is ${username}; they must match, in the same order`;
}

function subjectOf(pem: string): string | undefined {
  return attempt(() => new X509Certificate(pem).subject.split('\n').reverse().join(','), undefined);
}
