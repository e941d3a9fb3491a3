/**
 * A cluster's secrets: keyfile, system passwords, owner key and member certificates. Creation is idempotent, so an
 * interrupted step can be repeated.
 */

import { createHmac, randomBytes, timingSafeEqual, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError, BelayError } from '../../../base/error.ts';
import { remembered } from '../../../base/memo.ts';
import { Secret, secret } from '../../../base/secret.ts';
import { DAY, type Millis } from '../../../base/units.ts';
import { isDnsName, SYSTEM_USERNAMES } from '../../../model/index.ts';
import { timingOf } from '../../../model/kinds/timing.ts';
import { parseKeyfile, renderKeyfile } from '../../../model/mongodb/keyfile.ts';
import type { OwnerMarker } from '../../../protocol/facts.ts';
import type { Login } from '../../../protocol/goalConfig.ts';
import type { KeyFiles } from '../../../protocol/readBack.ts';
import type { CaInfo } from '../../../protocol/trust.ts';
import type { CertificateAuthority, Secrets } from '../../../security/types.ts';
import { requiredNames } from '../../plan/core/certificates/publicNames.ts';
import type { Recovered } from '../../plan/core/clientState.ts';
import { isImportedKey, ORIGINAL_KEY } from '../../plan/core/keyIds.ts';
import { serviceHostname } from '../../plan/core/topology.ts';
import type { AssignedCertificate, Desired, MemberState } from '../../plan/core/types.ts';
import { fingerprintOf } from '../changes/tls/chain.ts';
import type { DatabaseCas } from './databaseCas.ts';
import {
  databaseCaSecret,
  importedKeySecret,
  inheritedKeySecret,
  inheritedProofSecret,
  keyFileSecret,
  keyFilesSecret,
  memberCertificateSecret,
  ownerKeySecret,
  recoverySecrets,
  stagedCertificateSecret,
  stagedPasswords,
  systemPasswordSecret,
  userPrefixSecret,
} from './names.ts';
import { systemUsername } from './systemLogin.ts';
import { type SystemUsername, USER_ADMIN } from './systemUsers.ts';

/** 1008 characters in base64; the server accepts 6 to 1024. */
const KEYFILE_BYTES = 756;
const PASSWORD_BYTES = 24;
const PROOFS_KEPT = 10_000;
const CERTIFICATE_LIFE: Millis = 365 * DAY;

/** Passwords are URL-safe, but callers must not rely on that. */
export const newPassword = (): string => randomBytes(PASSWORD_BYTES).toString('base64url');

export interface MemberCertificate {
  readonly pem: Secret<string>;
  /** A separate certificate for outgoing connections. */
  readonly clusterPem?: Secret<string>;
  /** The CA bundle to send with it. */
  readonly caPem: string;
  readonly given: AssignedCertificate;
  /** Call `promote` once the member has accepted the certificate. */
  readonly staged: boolean;
}

/** What a recovered database takes over from the lost one. It is a sealed secret, named after the backup of `spec.dataSource`. */
export interface Inheritance extends Omit<Recovered, 'keepsCa'> {
  readonly ca?: string | undefined;
}

/** One instance per control plane. It caches no secrets. */
export class Credentials {
  readonly #secrets: Secrets;
  readonly #cas: DatabaseCas;
  /** Verified markers with their cluster uid, to avoid checking them on every observation. */
  readonly #genuine = new WeakMap<OwnerMarker, string>();
  /** Proofs by signed text. They stay valid because an owner key never changes. */
  readonly #proofs = new Map<string, string>();

  constructor(secrets: Secrets, cas: DatabaseCas) {
    this.#secrets = secrets;
    this.#cas = cas;
  }

  async ensure(uid: string): Promise<void> {
    await this.#cas.ensure(uid);
    // Concurrent, so that the store batches them into one write.
    await Promise.all([
      this.#secrets.ensure(keyFileSecret(uid), () => randomBytes(KEYFILE_BYTES).toString('base64')),
      this.#secrets.ensure(ownerKeySecret(uid), () => randomBytes(32).toString('base64')),
      ...SYSTEM_USERNAMES.map((user) => this.#secrets.ensure(systemPasswordSecret(uid, user), newPassword)),
    ]);
  }

  /** Gives a new database the CA that a recovery has prepared for it. Call it before `ensure`. Null if it is no recovery. */
  async inherit(
    uid: string,
    { namespace, name }: Desired,
    clone: Desired['clone'],
  ): Promise<Recovered | null> {
    const prepared = clone && (await this.#secrets.get(recoverySecrets(namespace, name) + clone.backup));
    if (!prepared) return null;
    const { ca, ...places }: Inheritance = JSON.parse(prepared.reveal());
    if (ca !== undefined) await this.#secrets.ensure(databaseCaSecret(uid), () => ca);
    return { ...places, keepsCa: ca !== undefined };
  }

  /** The password in this sealed secret, generated on first use. */
  ensurePassword(name: string): Promise<Secret<string>> {
    return this.#secrets.ensure(name, newPassword);
  }

  /** Each data generation has its own keys, so that members of different ones cannot connect to each other. */
  async keyFile(
    uid: string,
    generation = 0,
    ids: readonly string[] = [ORIGINAL_KEY],
  ): Promise<Secret<string>> {
    const keys = await Promise.all(ids.map((id) => this.#key(uid, id)));
    const texts = keys.map((key) =>
      (generation === 0 ? key : derive(key, `generation ${generation}`)).reveal(),
    );
    return new Secret(renderKeyfile(texts));
  }

  async #key(uid: string, id: string): Promise<Secret<string>> {
    if (id === ORIGINAL_KEY) return this.#existing(keyFileSecret(uid));
    if (isImportedKey(id)) return this.importedKey(uid);
    return this.rotatedKey(uid, id);
  }

  /** The new key of a keyfile rotation. It is derived, so a store that was restored from before the rotation still has it. */
  async rotatedKey(uid: string, id: string): Promise<Secret<string>> {
    const inherited = await this.#secrets.get(inheritedKeySecret(uid, id));
    return inherited ?? derive(await this.#existing(ownerKeySecret(uid)), `keyfile ${id}`);
  }

  /** Stores the key of an adopted replica set. Of two keys it takes the last, which a rotation would keep. */
  async importKey(uid: string, keyfile: Secret<string>): Promise<void> {
    const keys = parseKeyfile(keyfile.reveal());
    if (!keys.ok)
      throw new BelayError('Invalid', `the keyfile of the external replica set ${keys.error}`, {
        fix: 'put the content of the file that security.keyFile names into its Secret',
      });
    await this.#secrets.put(importedKeySecret(uid), new Secret(keys.value.at(-1) ?? keys.value[0]));
  }

  importedKey(uid: string): Promise<Secret<string>> {
    return this.#existing(importedKeySecret(uid));
  }

  async login(uid: string, user: SystemUsername = USER_ADMIN): Promise<Login> {
    const [name, password] = await Promise.all([
      systemUsername(this.#secrets, uid, user),
      this.#existing(systemPasswordSecret(uid, user)),
    ]);
    return { user: name, db: 'admin', password };
  }

  setUserPrefix(uid: string, prefix: string): Promise<void> {
    return this.#secrets.put(userPrefixSecret(uid), new Secret(prefix));
  }

  /** Generates new passwords once, and stores them beside the current ones. */
  async stage(uid: string, users: readonly string[]): Promise<void> {
    await Promise.all(users.map((user) => this.#secrets.ensure(stagedPasswords(uid) + user, newPassword)));
  }

  /** Null if no password is staged. */
  async stagedLogin(uid: string, user: SystemUsername): Promise<Login | null> {
    const password = await this.#secrets.get(stagedPasswords(uid) + user);
    return password === null
      ? null
      : { user: await systemUsername(this.#secrets, uid, user), db: 'admin', password };
  }

  /** Makes the staged passwords current, after every replica set has them. Idempotent. */
  async keep(uid: string, users: readonly string[]): Promise<void> {
    await Promise.all(
      users.map(async (user) => {
        const staged = await this.#secrets.get(stagedPasswords(uid) + user);
        if (staged !== null) await this.#secrets.put(systemPasswordSecret(uid, user), staged);
      }),
    );
  }

  /** The member's current certificate, even if due for renewal, with the current CA bundle. */
  async certificateInUse(uid: string, member: string): Promise<MemberCertificate> {
    const ca = await this.#cas.read(uid);
    return this.#given(ca, read(await this.#existing(memberCertificateSecret(uid, member))), false);
  }

  /** The copies of a directory's key files. Undefined until a storage check or a read-back has opened the directory's repository. */
  async keyFiles(uid: string, storage: string, directory: string): Promise<KeyFiles | undefined> {
    const copies = await this.#secrets.get(keyFilesSecret(uid, storage, directory));
    return copies === null ? undefined : JSON.parse(copies.reveal());
  }

  /** Replaces the copies of the repository's files, and leaves those of the oplog archive. */
  async keepRepositoryKeys(uid: string, storage: string, directory: string, files: KeyFiles): Promise<void> {
    const known = (await this.keyFiles(uid, storage, directory)) ?? {};
    const ofArchives = Object.entries(known).filter(([key]) => !key.startsWith('restic/'));
    const copies = { ...Object.fromEntries(ofArchives), ...files };
    if (!equalValues(copies, known))
      await this.#secrets.put(keyFilesSecret(uid, storage, directory), secret(JSON.stringify(copies)));
  }

  /** A missing secret is never regenerated, because it would not match the database. */
  async #existing(name: string): Promise<Secret<string>> {
    const value = await this.#secrets.get(name);
    if (value !== null) return value;
    throw new BelayError('SecretMissing', `secret ${name} is missing from the store`, {
      fix: 'restore it from a backup of the store; a new secret would not match the existing database',
    });
  }

  async caPem(uid: string): Promise<string> {
    return (await this.#cas.read(uid)).caPem;
  }

  /** The database's CA as last read, or null if it must be read. */
  cachedAuthority(uid: string): CaInfo | null {
    return this.#cas.cached(uid)?.authority ?? null;
  }

  /** Null if the database has no CA yet or has lost it. Only the steps that need a certificate fail then. */
  readAuthority(uid: string): Promise<CaInfo | null> {
    return this.#authorityAfter(uid, this.#cas.read(uid));
  }

  /** Like `readAuthority`, but a CA that this process has already read is not read again. */
  loadAuthority(uid: string): Promise<CaInfo | null> {
    return this.#authorityAfter(uid, this.#cas.load(uid));
  }

  async #authorityAfter(uid: string, reading: Promise<unknown>): Promise<CaInfo | null> {
    await reading.catch((failure: unknown) => {
      if (!['SecretMissing', 'CertificateAuthorityDamaged'].includes(asBelayError(failure).code))
        throw failure;
    });
    return this.cachedAuthority(uid);
  }

  /**
   * The certificate for the member's next config: the current one if its names, expiry and issuer are acceptable,
   * otherwise a staged one, issued if necessary. `successor` excludes the certificate in use. Repeated calls return the
   * same staged certificate until `promote`. All members share the subject's O and OU, as MongoDB requires.
   */
  async certificate(
    desired: Desired,
    uid: string,
    member: MemberState,
    now: Millis,
    successor = false,
  ): Promise<MemberCertificate> {
    const ca = await this.#cas.read(uid);
    const names = certificateNames(desired, member);
    const renewBefore = timingOf(desired).certificateRenewBefore;
    const current = await this.#stored(memberCertificateSecret(uid, member.name));
    const used = member.activated?.certificate?.fingerprint ?? null;
    const again =
      current !== null && successor && (used === null || fingerprintOf(current.certificate) === used);
    const good = current !== null && !again && this.#isGood(ca, current, names, now, renewBefore);
    if (good && !successor) return this.#given(ca, current, false);
    const staged = await this.#stored(stagedCertificateSecret(uid, member.name));
    // A leftover staged certificate means that `promote` was interrupted and must run again.
    if (good) return this.#given(ca, current, staged !== null);
    if (current === null) {
      const first = await this.#issue(ca, desired, uid, member, names);
      await this.#secrets.put(memberCertificateSecret(uid, member.name), first);
      return this.#given(ca, read(first), false);
    }
    const other = staged !== null && fingerprintOf(staged.certificate) !== used;
    if (other && this.#isGood(ca, staged, names, now, renewBefore)) return this.#given(ca, staged, true);
    const next = await this.#issue(ca, desired, uid, member, names);
    await this.#secrets.put(stagedCertificateSecret(uid, member.name), next);
    return this.#given(ca, read(next), true);
  }

  async #stored(name: string): Promise<Stored | null> {
    const pem = await this.#secrets.get(name);
    return pem === null ? null : read(pem);
  }

  /** Makes a staged certificate current, after the agent has stored it. */
  async promote(uid: string, member: string, { pem, staged }: MemberCertificate): Promise<void> {
    if (!staged) return;
    await this.#secrets.put(memberCertificateSecret(uid, member), pem);
    await this.#secrets.delete(stagedCertificateSecret(uid, member));
  }

  async #issue(
    ca: CertificateAuthority,
    desired: Desired,
    uid: string,
    member: MemberState,
    names: readonly string[],
  ): Promise<Secret<string>> {
    const issued = await ca.issue({
      commonName: serviceHostname(desired, member.name),
      organization: 'Belay',
      organizationalUnit: uid,
      names,
      usages: ['server', 'client'],
      validForMillis: CERTIFICATE_LIFE,
    });
    return issued.combinedPem;
  }

  #isGood(
    ca: CertificateAuthority,
    { part, certificate }: Stored,
    names: readonly string[],
    now: Millis,
    renewBefore: Millis,
  ): boolean {
    const ends = certificate.validToDate.getTime();
    // Renewal cannot extend a certificate that expires with its CA.
    const lasting = ends - now > renewBefore || ca.authority.notAfter - ends < DAY;
    return (
      lasting &&
      ends > now &&
      names.every((name) => covers(certificate, name)) &&
      ca.issuerOf(part) === ca.authority.issuer
    );
  }

  #given(ca: CertificateAuthority, stored: Stored, staged: boolean): MemberCertificate {
    const { pem, part, certificate } = stored;
    const { trust, issuer } = ca.authority;
    const given = {
      fingerprint: fingerprintOf(certificate),
      notAfter: certificate.validToDate.getTime(),
      issuer: ca.issuerOf(part) ?? issuer,
      trust,
    };
    return { pem, caPem: ca.caPem, given, staged };
  }

  // ── ownership ────────────────────────────────────────────────────────────────────────────────────────────────────

  async marker(installation: string, uid: string, member: string, hostname: string): Promise<OwnerMarker> {
    const key = await this.#existing(ownerKeySecret(uid));
    const inherited = await this.#secrets.get(inheritedProofSecret(uid, member));
    const proof = inherited?.reveal() ?? this.#proof(key, installation, uid, member, hostname);
    return { installation, clusterUid: uid, member, hostname, proof };
  }

  /** Verifies the marker's proof with the cluster's owner key. */
  async isGenuine(uid: string, marker: OwnerMarker): Promise<boolean> {
    if (this.#genuine.get(marker) === uid) return true;
    const key = await this.#secrets.get(ownerKeySecret(uid));
    if (key === null) return false;
    const { installation, member, hostname } = marker;
    const given = Buffer.from(marker.proof);
    const matches = (proof: string | undefined): boolean =>
      proof?.length === given.length && timingSafeEqual(Buffer.from(proof, 'latin1'), given);
    const genuine =
      matches(this.#proof(key, installation, uid, member, hostname)) ||
      matches((await this.#secrets.get(inheritedProofSecret(uid, member)))?.reveal());
    if (genuine) this.#genuine.set(marker, uid);
    return genuine;
  }

  #proof(key: Secret<string>, ...parts: readonly string[]): string {
    const text = parts.join('\n');
    const known = this.#proofs.get(text);
    if (known !== undefined) return known;
    const made = createHmac('sha256', Buffer.from(key.reveal(), 'base64')).update(text).digest('base64url');
    if (this.#proofs.size >= PROOFS_KEPT) this.#proofs.clear();
    this.#proofs.set(text, made);
    return made;
  }
}

const derive = (key: Secret<string>, purpose: string): Secret<string> =>
  new Secret(createHmac('sha512', key.reveal()).update(purpose).digest('hex'));

/** The subject alternative names of a member's certificate. */
export function certificateNames(desired: Desired, member: MemberState): readonly string[] {
  const hostname = serviceHostname(desired, member.name);
  const all = [
    hostname,
    ...requiredNames(member),
    ...(member.publicIps ?? []),
    'localhost',
    '127.0.0.1',
    '::1',
    // The member's name cannot precede a wildcard, or a domain of nearly the maximum length.
    ...desired.certificateDomains
      .map((domain) => `${hostname}.${domain}`)
      .filter((name) => isDnsName(name.toLowerCase())),
    ...desired.certificateDomains,
  ];
  return [...new Set(all)];
}

const covers = (certificate: X509Certificate, name: string): boolean =>
  isIP(name) !== 0
    ? certificate.checkIP(name) !== undefined
    : certificate.checkHost(name, { wildcards: false, subject: 'never' }) !== undefined;

/** A stored key and certificate, parsed. */
interface Stored {
  readonly pem: Secret<string>;
  /** The certificate without the key. */
  readonly part: string;
  readonly certificate: X509Certificate;
}

function read(pem: Secret<string>): Stored {
  const part = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/.exec(pem.reveal())?.[0] ?? '';
  return { pem, part, certificate: parsed(part) };
}

/** Memoized, because every member config needs its certificate. */
const parsed = remembered(1000, (part) => new X509Certificate(part));
