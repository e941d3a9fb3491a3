/** Encrypts temporary files that hold user data. The key exists only in this process. */
import { type Cipheriv, createCipheriv, randomBytes } from 'node:crypto';

export const NONCE_BYTES = 16;
const KEY = randomBytes(32);

export const newNonce = (): Buffer => randomBytes(NONCE_BYTES);

/** With the same nonce, it also decrypts. */
export const temporaryCipher = (nonce: Uint8Array): Cipheriv => createCipheriv('aes-256-ctr', KEY, nonce);
