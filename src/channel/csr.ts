/** Host keys and signing requests. The library is rarely needed, so it is loaded lazily. */
import { KeyObject, webcrypto } from 'node:crypto';

/** A new P-256 key (PKCS#8 PEM) and a signing request (PKCS#10 PEM) for it with the host's name as its subject. */
export async function makeSigningRequest(
  hostName: string,
): Promise<{ readonly keyPem: string; readonly csrPem: string }> {
  await import('reflect-metadata');
  const { Pkcs10CertificateRequestGenerator } = await import('@peculiar/x509');
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const csr = await Pkcs10CertificateRequestGenerator.create({
    name: [{ CN: [hostName] }],
    keys: keys as webcrypto.CryptoKeyPair,
    signingAlgorithm: algorithm,
  });
  const keyPem = String(KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }));
  return { keyPem, csrPem: csr.toString('pem') };
}
