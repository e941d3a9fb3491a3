/** SCRAM credentials (RFC 5802) in the form that MongoDB stores. */
import { createHash, createHmac, pbkdf2, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import saslprep from '@mongodb-js/saslprep';
import { permanent } from '../base/error.ts';
import { SCRAM, type ScramCredentials, type ScramMechanism } from '../model/mongodb/scram.ts';

/** Equal to `existing` if those verify the password, so that an unchanged password changes no document. */
export async function scramCredentials(
  mechanism: ScramMechanism,
  user: string,
  password: string,
  existing?: ScramCredentials,
): Promise<ScramCredentials> {
  const { hash, keyBytes, saltBytes, iterations } = SCRAM[mechanism];
  const prepared =
    mechanism === 'SCRAM-SHA-1'
      ? createHash('md5').update(`${user}:mongo:${password}`).digest('hex')
      : normalize(password);
  const derive = async (salt: Buffer, iterationCount: number): Promise<ScramCredentials> => {
    const salted = await promisify(pbkdf2)(prepared, salt, iterationCount, keyBytes, hash);
    const key = (name: string): Buffer => createHmac(hash, salted).update(name).digest();
    return {
      iterationCount,
      salt: salt.toString('base64'),
      storedKey: createHash(hash).update(key('Client Key')).digest('base64'),
      serverKey: key('Server Key').toString('base64'),
    };
  };
  if (existing !== undefined) {
    const again = await derive(Buffer.from(existing.salt, 'base64'), existing.iterationCount);
    if (again.storedKey === existing.storedKey) return again;
  }
  return derive(randomBytes(saltBytes), iterations);
}

export function normalize(password: string): string {
  try {
    const normalized = saslprep(password);
    if (normalized !== '') return normalized;
  } catch {
    // Reported below, without the library's message.
  }
  throw permanent(
    'PasswordRejected',
    'SCRAM-SHA-256 does not allow this password; use one that is not empty and has no newline, control character or emoji',
  );
}
