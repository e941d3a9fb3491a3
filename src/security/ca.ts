// Must be the first import: x509 needs its metadata store in place.
import 'reflect-metadata';
import { createHash, randomBytes, webcrypto, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { type Clock, EARLIEST_TIME } from '../base/clock.ts';
import { type BelayError, permanent } from '../base/error.ts';
import { secret } from '../base/secret.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../base/units.ts';
import { type CaInfo, type CaRotationPhase, trustOf } from '../protocol/trust.ts';
import type { Subject } from './subject.ts';
import type { CertificateAuthority, CertificateRequest, IssuedCertificate, Secrets } from './types.ts';

type Key = webcrypto.CryptoKey;
type KeyPair = webcrypto.CryptoKeyPair;

x509.cryptoProvider.set(webcrypto);

const CONTROL_PLANE = { prefix: 'installation/', commonName: 'Belay CA' };

export interface CaOptions {
  readonly organization: string;
  /** Prefix of the CA's sealed secrets, `ca` and `next-ca`. Defaults to the control-plane CA, like `commonName`. */
  readonly prefix?: string;
  readonly commonName?: string;
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** The CA outlives every cluster's usual life; leaves are renewed long before. */
const CA_LIFE: Millis = 10 * 365 * DAY;
const LEAF_LIFE: Millis = 365 * DAY;
/** Certificates are valid from 1970, so that no clock that is or was wrong finds them not yet valid. mongod takes the time 0 for an error. */
const ALWAYS = new Date(SECOND);
/** A `dated` certificate begins a little in the past: hosts' clocks differ. */
export const BACKDATE: Millis = 5 * MINUTE;
/** A leaf shorter than this could not be renewed in time; the CA is at its end. */
const LEAST_LIFE: Millis = HOUR;

const USAGE_OIDS = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;

/**
 * Opens a CA, creating it if necessary. It is stored as one sealed row, and each rotation phase is one write of that row.
 * The row is read before every issue, so no control plane issues from a retired CA. No certificate outlives its CA.
 */
export async function openCertificateAuthority(
  secrets: Secrets,
  clock: Clock,
  given: CaOptions,
): Promise<ReplaceableAuthority> {
  const options = { ...CONTROL_PLANE, ...given };
  const { prefix, organization, commonName } = options;
  const stored = await secrets.ensure(`${prefix}ca`, () => makeCa(organization, commonName, clock.now()));
  const authority = new StoredAuthority(secrets, clock, options);
  authority.take(stored.reveal());
  return authority;
}

/** An authority that can be replaced by another, phase by phase. Whether the next phase may come is not decided here. */
export interface ReplaceableAuthority extends CertificateAuthority {
  readonly phase: CaRotationPhase;
  /** When this process first read the current phase. */
  readonly changedAt: Millis;
  /** Creates another CA in phase `introduced`, rotating away from this one. Does nothing if that CA exists. */
  fork(options: Required<CaOptions>): Promise<void>;
  /** Called after another bundle or issuer was read; gives a canceller. */
  onChange(listener: () => void): () => void;
  /** `stable` → `introduced`: a new one is made and trusted besides. Elsewhere: nothing. */
  introduce(): Promise<void>;
  /** `introduced` → `switched`: from now on the new one issues. */
  switchOver(): Promise<void>;
  /** `switched` → `stable`: the old one is trusted no more. */
  retire(): Promise<void>;
}

/** Kept as text and imported to sign: a control plane holds one for each database. */
interface KeptAuthority {
  readonly certificatePem: string;
  readonly keyPem: string;
  readonly pem: string;
}

class StoredAuthority implements ReplaceableAuthority {
  readonly #secrets: Secrets;
  readonly #clock: Clock;
  readonly #options: Required<CaOptions>;
  readonly #secretName: string;
  #row = '';
  #issuing: KeptAuthority | null = null;
  #next: KeptAuthority | null = null;
  #left: readonly string[] = [];
  readonly #listeners = new Set<() => void>();
  caPem = '';
  changedAt: Millis = 0;
  authority: CaInfo = { trust: '', issuer: '', notAfter: 0, rotating: false };

  constructor(secrets: Secrets, clock: Clock, options: Required<CaOptions>) {
    this.#secrets = secrets;
    this.#clock = clock;
    this.#options = options;
    this.#secretName = `${options.prefix}ca`;
  }

  get phase(): CaRotationPhase {
    return this.#next !== null ? 'introduced' : this.#left.length > 0 ? 'switched' : 'stable';
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async refresh(): Promise<void> {
    const before = this.#row;
    const stored = await this.#secrets.get(this.#secretName);
    // A slow read must not undo a phase that was written meanwhile.
    if (stored !== null && this.#row === before) this.take(stored.reveal());
  }

  /** Key and certificate of the one that issues, then of one that is to follow, then certificates of one that was left. */
  take(row: string): void {
    if (row === this.#row) return;
    const { own, others } = readRow(row);
    const [issuing, next = null] = own;
    if (issuing === undefined) throw damaged(this.#secretName);
    const trusted = [...own.map((kept) => kept.certificatePem), ...others];
    const certificates = trusted.map((pem) => {
      try {
        return parse(pem);
      } catch {
        throw damaged(this.#secretName);
      }
    });
    const prints = certificates.map((certificate) => fingerprintOf(certificate.raw));
    this.#row = row;
    this.changedAt = this.#clock.now();
    this.#issuing = issuing;
    this.#next = next;
    this.#left = others;
    this.caPem = trusted.join('');
    this.authority = {
      trust: trustOf(prints),
      issuer: prints[0] as string,
      notAfter: (certificates[0] as X509Certificate).validToDate.getTime(),
      rotating: trusted.length > 1,
      shared: this.#options.prefix === CONTROL_PLANE.prefix,
    };
    for (const listener of this.#listeners) listener();
  }

  issuerOf(certificatePem: string): string | null {
    const certificate = parse(certificateBlock(certificatePem));
    const trusted = this.caPem.match(CERTIFICATES) ?? [];
    const issuer = trusted.map(parse).find((ca) => certificate.verify(ca.publicKey));
    return issuer === undefined ? null : fingerprintOf(issuer.raw);
  }

  async issue(request: CertificateRequest): Promise<IssuedCertificate> {
    const { certificate, key } = await this.#signer();
    return issue(certificate, key, this.#complete(request), this.#clock.now());
  }

  async sign(csrPem: string, request: CertificateRequest): Promise<ReturnType<typeof plain>> {
    const { certificate, key } = await this.#signer(request.fromNewestCa);
    const publicKey = await publicKeyOf(csrPem);
    return plain(await certify(certificate, key, this.#complete(request), publicKey, this.#clock.now()));
  }

  async #signer(newest = false): ReturnType<typeof readCa> {
    const issuing = await this.#current();
    const { keyPem, certificatePem } = newest ? (this.#next ?? issuing) : issuing;
    // The cause is dropped because it could quote the key.
    return readCa(keyPem, certificatePem).catch(() => Promise.reject(damaged(this.#secretName)));
  }

  async #current(): Promise<KeptAuthority> {
    await this.refresh();
    if (this.#issuing === null) throw damaged(this.#secretName);
    return this.#issuing;
  }

  #complete(request: CertificateRequest): CertificateRequest {
    return { ...request, organization: request.organization ?? this.#options.organization };
  }

  async introduce(): Promise<void> {
    const issuing = await this.#current();
    if (this.phase !== 'stable') return;
    // Two control planes that begin at once make one and the same.
    const { prefix, organization, commonName } = this.#options;
    const name = `${commonName} ${randomBytes(4).toString('hex')}`;
    const next = await this.#secrets.ensure(`${prefix}next-ca`, () =>
      makeCa(organization, name, this.#clock.now()),
    );
    await this.#replace(issuing.pem + next.reveal());
    await this.#secrets.delete(`${prefix}next-ca`);
  }

  async fork({ prefix, organization, commonName }: Required<CaOptions>): Promise<void> {
    const { pem } = await this.#current();
    await this.#secrets.ensure(
      `${prefix}ca`,
      async () => pem + (await makeCa(organization, commonName, this.#clock.now())),
    );
  }

  async switchOver(): Promise<void> {
    // After a crash in `introduce`, the next rotation would introduce the same CA again.
    await this.#secrets.delete(`${this.#options.prefix}next-ca`);
    const old = await this.#current();
    if (this.#next === null) return;
    await this.#replace(this.#next.pem + old.certificatePem);
  }

  async retire(): Promise<void> {
    const issuing = await this.#current();
    if (this.phase === 'switched') await this.#replace(issuing.pem);
  }

  async #replace(row: string): Promise<void> {
    await this.#secrets.put(this.#secretName, secret(row));
    this.take(row);
  }
}

/** The key of a request whose signature proves that the sender has its private half. `InvalidRequest` (never). */
async function publicKeyOf(csrPem: string): Promise<Key> {
  try {
    const request = new x509.Pkcs10CertificateRequest(csrPem);
    if (await request.verify()) return await request.publicKey.export();
  } catch {
    // said below
  }
  throw permanent(
    'InvalidRequest',
    'the certificate signing request is malformed or has an invalid signature',
    'Send a PKCS#10 request as PEM text.',
  );
}

async function makeCa(organization: string, commonName: string, now: Millis): Promise<string> {
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: newSerial(),
    name: nameOf({ O: organization, CN: commonName }),
    notBefore: ALWAYS,
    notAfter: new Date(Math.max(now, EARLIEST_TIME) + CA_LIFE),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      // No CA below this one.
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return (await privatePem(keys.privateKey)) + pemOf(certificate);
}

/** Issues one certificate from a new CA, whose key is discarded. */
export async function issueFromNewCa(
  request: CertificateRequest,
  now: Millis,
): Promise<IssuedCertificate & { readonly caPem: string }> {
  const { keyPem, certificatePem } = splitCombined(await makeCa('Belay', `${request.commonName} CA`, now));
  const { certificate, key } = await readCa(keyPem, certificatePem);
  const issued = await issue(certificate, key, { validForMillis: Number.POSITIVE_INFINITY, ...request }, now);
  return { ...issued, caPem: certificatePem };
}

const BLOCKS = /-----BEGIN ([A-Z ]+)-----[\s\S]+?-----END \1-----/g;
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g;

/** Every key belongs to the certificate behind it; certificates without one are trusted only. */
function readRow(row: string): {
  readonly own: readonly KeptAuthority[];
  readonly others: readonly string[];
} {
  const own: KeptAuthority[] = [];
  const others: string[] = [];
  let keyPem: string | null = null;
  for (const block of row.match(BLOCKS) ?? []) {
    if (block.includes('PRIVATE KEY-----')) keyPem = block;
    else if (keyPem === null) others.push(`${block}\n`);
    else {
      own.push({ keyPem, certificatePem: `${block}\n`, pem: `${keyPem}\n${block}\n` });
      keyPem = null;
    }
  }
  return { own, others };
}

async function readCa(
  keyPem: string,
  certificatePem: string,
): Promise<{ certificate: x509.X509Certificate; key: Key }> {
  const der = x509.PemConverter.decode(keyPem)[0] as ArrayBuffer;
  const key = await webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
  return { certificate: new x509.X509Certificate(certificatePem), key };
}

const damaged = (name: string): BelayError =>
  permanent(
    'CertificateAuthorityDamaged',
    `secret ${name} does not contain a key and a certificate`,
    'Restore the store from a backup.',
  );

async function issue(
  ca: x509.X509Certificate,
  caKey: Key,
  request: CertificateRequest,
  now: Millis,
): Promise<IssuedCertificate> {
  const keys = await newKeys();
  const issued = plain(await certify(ca, caKey, request, keys.publicKey, now));
  return { ...issued, combinedPem: secret((await privatePem(keys.privateKey)) + issued.certificatePem) };
}

function plain(
  certificate: x509.X509Certificate,
): Pick<IssuedCertificate, 'certificatePem' | 'fingerprint' | 'notAfter'> {
  return {
    certificatePem: pemOf(certificate),
    fingerprint: fingerprintOf(certificate.rawData),
    // X.509 knows whole seconds only.
    notAfter: certificate.notAfter.getTime(),
  };
}

async function certify(
  ca: x509.X509Certificate,
  caKey: Key,
  request: CertificateRequest,
  publicKey: Key,
  now: Millis,
): Promise<x509.X509Certificate> {
  const life = request.validForMillis ?? LEAF_LIFE;
  const notAfter = Math.min(now + life, ca.notAfter.getTime());
  if (Number.isFinite(life) && notAfter - now < Math.min(LEAST_LIFE, life)) throw caEnds(ca, now);
  return x509.X509CertificateGenerator.create({
    serialNumber: newSerial(),
    subject: request.subject
      ? exactName(request.subject)
      : nameOf({ O: request.organization, OU: request.organizationalUnit, CN: request.commonName }),
    issuer: ca.subjectName,
    notBefore: request.dated ? new Date(Math.max(now - BACKDATE, ca.notBefore.getTime())) : ALWAYS,
    notAfter: new Date(notAfter),
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: caKey,
    extensions: await leafExtensions(ca, publicKey, request),
  });
}

async function leafExtensions(
  ca: x509.X509Certificate,
  publicKey: Key,
  request: CertificateRequest,
): Promise<x509.Extension[]> {
  const names = [...new Set(request.names)].map(alternativeName);
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyAgreement, true),
    new x509.ExtendedKeyUsageExtension(request.usages.map((usage) => USAGE_OIDS[usage])),
    ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
    await x509.AuthorityKeyIdentifierExtension.create(ca, false),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ];
}

/** `InvalidCertificateName` (never) for what is neither a DNS name nor an IP address. */
function alternativeName(name: string): { type: 'dns' | 'ip'; value: string } {
  if (isIP(name) !== 0) return { type: 'ip', value: name };
  if (
    /^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*$/.test(
      name,
    )
  ) {
    return { type: 'dns', value: name };
  }
  throw permanent(
    'InvalidCertificateName',
    `'${name}' is neither a DNS name nor an IP address`,
    'Use the name or address that clients connect to, without a port.',
  );
}

const caEnds = (ca: x509.X509Certificate, now: Millis): BelayError =>
  permanent(
    'CertificateAuthorityExpires',
    `the CA expires on ${ca.notAfter.toISOString()}, and the clock shows ${new Date(now).toISOString()}`,
    'Correct the clock, or rotate the CA; certificates cannot outlive it.',
  );

/** O, OU, CN in the order given; parts without a value are left out. */
function nameOf(parts: Readonly<Record<string, string | undefined>>): x509.Name {
  const given = Object.entries(parts).filter((part): part is [string, string] => part[1] !== undefined);
  return new x509.Name(given.map(([type, value]) => ({ [type]: [value] })));
}

/** Typed values, because the library would unescape plain strings. */
const exactName = (subject: Subject): x509.Name =>
  new x509.Name(
    subject.map(([type, value]) => ({ [type]: [{ [STRING_TYPES[type] ?? 'utf8String']: value }] })),
  );
const STRING_TYPES: Readonly<Record<string, string>> = { C: 'printableString', DC: 'ia5String' };

const newKeys = (): Promise<KeyPair> =>
  webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']) as Promise<KeyPair>;

/** 126 random bits, positive and never zero, as RFC 5280 wants. */
function newSerial(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] as number) & 0x3f) | 0x40;
  return bytes.toString('hex');
}

const pemOf = (certificate: x509.X509Certificate): string => `${certificate.toString('pem').trimEnd()}\n`;

async function privatePem(key: Key): Promise<string> {
  const der = await webcrypto.subtle.exportKey('pkcs8', key);
  return `${x509.PemConverter.encode(der, 'PRIVATE KEY').trimEnd()}\n`;
}

const fingerprintOf = (der: ArrayBuffer | Uint8Array): string =>
  createHash('sha256').update(new Uint8Array(der)).digest('hex');

/** Splits a combined PEM into its key and its certificates. `InvalidCertificate` (never). */
export function splitCombined(pem: string): { readonly keyPem: string; readonly certificatePem: string } {
  const blocks = pem.match(/-----BEGIN ([A-Z ]+)-----[\s\S]+?-----END \1-----/g) ?? [];
  const keyPem = blocks.find((block) => block.includes('PRIVATE KEY-----'));
  const certificates = blocks.filter((block) => block.startsWith('-----BEGIN CERTIFICATE-----'));
  if (keyPem === undefined || certificates.length === 0)
    throw invalid('expected one private key and one certificate');
  return { keyPem: `${keyPem}\n`, certificatePem: `${certificates.join('\n')}\n` };
}

function certificateBlock(pem: string): string {
  const [block] = pem.match(CERTIFICATES) ?? [];
  if (block === undefined) throw invalid('no certificate found');
  return block;
}

function parse(block: string): X509Certificate {
  try {
    return new X509Certificate(block);
  } catch {
    throw invalid('it cannot be parsed');
  }
}

const invalid = (why: string): BelayError =>
  permanent('InvalidCertificate', `invalid certificate: ${why}`, 'Provide the certificate in PEM format.');
