/**
 * Observes supplied certificates and prepares them for delivery. Every certificate and CA is copied to the database's
 * own secrets before a member gets it, so the member can keep it when the user's Secret is damaged or deleted.
 */

import { createHash, X509Certificate } from 'node:crypto';
import type { Clock } from '../../../../base/clock.ts';
import { BelayError } from '../../../../base/error.ts';
import type { Secret } from '../../../../base/secret.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { subjectAttributes } from '../../../../model/mongodb/clusterAuth.ts';
import { trustOf } from '../../../../protocol/trust.ts';
import type { Secrets } from '../../../../security/types.ts';
import { requiredNames } from '../../../plan/core/certificates/publicNames.ts';
import { certificateTarget, holdsSupplied, usesTls } from '../../../plan/core/certificates/supplied.ts';
import type {
  CertificateOffer,
  CertificateProblem,
  ObservedCertificates,
} from '../../../plan/core/certificates/types.ts';
import type { Configured } from '../../../plan/core/cluster.ts';
import { assignedAuthMode } from '../../../plan/core/clusterAuth.ts';
import { isBeingReplaced } from '../../../plan/core/topology.ts';
import type { MemberState, Observed, State } from '../../../plan/core/types.ts';
import type { Credentials, MemberCertificate } from '../../core/credentials.ts';
import { clusterSecrets, namedSecret, namedSecretPrefix } from '../../core/names.ts';
import {
  type Chain,
  certificateBlocks,
  distinguishedName,
  fingerprintOf,
  handshakeFailure,
} from './chain.ts';
import { checkMemberIdentity, involvesX509, issuedProblem } from './memberIdentity.ts';
import { type PodFiles, readPodChains, usesPodFiles } from './podFiles.ts';
import {
  chainSecrets,
  heldChain,
  invalidSecret,
  joinChain,
  type MemberChain,
  type ReadSecret,
  readChains,
  type StoredChain,
  splitChain,
} from './sources.ts';

const trustedCaSecret = (uid: string, fingerprint: string): string =>
  `${clusterSecrets(uid)}trusted-cas/${fingerprint}`;

interface Material extends ObservedCertificates {
  readonly chains: ReadonlyMap<string, Chain>;
}

interface Entry {
  readonly key: string;
  readonly material: Promise<Material>;
  until: Millis;
}

const applies = ({ desired, state }: Configured): boolean =>
  desired.suppliedCertificates !== undefined || state.members.some(holdsSupplied);

export const isLeaving = (state: State, member: MemberState): boolean =>
  member.stage === 'removing' || isBeingReplaced(state, member);

/** The CAs that the members trust; null unless one of them is supplied. */
export async function suppliedCaPem(secrets: Secrets, { uid, members }: State): Promise<string | null> {
  const trusted = members
    .filter(holdsSupplied)
    .flatMap((m) => m.activated?.certificate?.trust.split(' ') ?? []);
  const pems = await Promise.all([...new Set(trusted)].map((ca) => secrets.get(trustedCaSecret(uid, ca))));
  return pems.length === 0 ? null : pems.map((pem) => pem?.reveal() ?? '').join('');
}

export class SuppliedCertificates {
  readonly #secrets: Secrets;
  readonly #credentials: Credentials;
  readonly #clock: Clock;
  readonly #pods: PodFiles | undefined;
  readonly #entries = new Map<string, Entry>();
  /** The uids of the databases that have looked for a Secret. */
  readonly #readers = new Map<string, Set<string>>();

  constructor(secrets: Secrets, credentials: Credentials, clock: Clock, pods?: PodFiles) {
    this.#pods = pods;
    this.#secrets = secrets;
    this.#credentials = credentials;
    this.#clock = clock;
  }

  /** Returns the uids of the databases to reconcile. */
  secretChanged(path: string): readonly string[] {
    const uids = [...(this.#readers.get(path.slice(0, path.lastIndexOf('/') + 1)) ?? [])];
    for (const uid of uids) this.#entries.delete(uid);
    return uids;
  }

  forget(uid: string): void {
    if (!this.#entries.delete(uid)) return;
    for (const [name, uids] of this.#readers)
      if (uids.delete(uid) && uids.size === 0) this.#readers.delete(name);
  }

  /** Identifies the current observation by reference; undefined if it must be read again. */
  cached(database: Configured): unknown {
    return applies(database) ? this.#current(database) : null;
  }

  /** A preview reads the user's Secrets from `pending`, if given. */
  async observe(
    database: Configured,
    preview: boolean,
    pending?: Secrets,
  ): Promise<Pick<Observed, 'certificates'>> {
    if (!applies(database)) return {};
    const { chains: _, ...certificates } = await (preview
      ? this.#read(database, () => {}, pending)
      : this.#material(database));
    return { certificates };
  }

  /** The certificate for the member's next config; null if no supplied certificate is involved. */
  async prepare(
    database: Configured,
    observed: Observed,
    member: MemberState,
  ): Promise<MemberCertificate | null> {
    const { desired, state } = database;
    if (!applies(database) || state.goal?.tlsMode === 'disabled') return null;
    const [material, now] = [await this.#material(database), this.#clock.now()];
    const target = certificateTarget(state, { ...observed, certificates: material }, member, now);
    if (target === null) {
      const problem = material.problems[member.name];
      if (problem === undefined) return null;
      throw new BelayError('InvalidCertificate', problem.message);
    }
    const { certificate: given, replaces } = target;
    const caPem = await this.#bundle(state.uid, given.trust, material);
    if (given.suppliedChain !== undefined) {
      const chain = replaces ? material.chains.get(member.name) : undefined;
      return {
        ...(await this.#keepChain(state.uid, member, given.suppliedChain, chain)),
        caPem,
        given,
        staged: false,
      };
    }
    const issued = await (replaces
      ? this.#credentials.certificate(desired, state.uid, member, now)
      : this.#credentials.certificateInUse(state.uid, member.name));
    return { ...issued, caPem, given: { ...given, ...issued.given, trust: given.trust } };
  }

  #key({ desired, state }: Configured): string {
    return JSON.stringify([
      desired.generation,
      state.clusterAuth !== undefined,
      this.#credentials.cachedAuthority(state.uid),
      state.members.map((m) => [
        m.name,
        requiredNames(m),
        isLeaving(state, m),
        m.activated === null,
        assignedAuthMode(m),
        usesPodFiles(desired) && this.#pods?.host(m.host ?? '')?.connected,
      ]),
    ]);
  }

  #current(database: Configured): Entry | undefined {
    const entry = this.#entries.get(database.desired.uid);
    return entry?.key === this.#key(database) && this.#clock.now() < entry.until ? entry : undefined;
  }

  async #material(database: Configured): Promise<Material> {
    const known = this.#current(database);
    if (known !== undefined) return known.material;
    const { uid } = database.desired;
    const watch = (name: string): void =>
      void this.#readers.set(name, (this.#readers.get(name) ?? new Set<string>()).add(uid));
    // Registered before reading, so that a concurrent change of a Secret discards it.
    const entry: Entry = { key: this.#key(database), material: this.#read(database, watch), until: 0 };
    this.#entries.set(uid, entry);
    const material = await entry.material;
    // A rejected certificate may only be too new. No event announces a changed file in a pod.
    const [retry, refresh] = usesPodFiles(database.desired) ? [2 * SECOND, MINUTE] : [MINUTE, HOUR];
    const lifetime = Object.keys(material.problems).length > 0 ? retry : refresh;
    entry.until = Math.min(
      this.#clock.now() + lifetime,
      ...Object.values(material.offers).map((offer) => offer.notAfter),
    );
    return material;
  }

  async #read(
    { desired, state }: Configured,
    watch: (secret: string) => void,
    secrets: Secrets = this.#secrets,
  ): Promise<Material> {
    if (desired.suppliedCertificates === undefined) return this.#issued({ desired, state });
    const read: ReadSecret = (name, key) => {
      watch(namedSecretPrefix(desired.namespace, name));
      return secrets.get(namedSecret(desired.namespace, name, key));
    };
    const all = usesPodFiles(desired)
      ? await readPodChains(this.#pods, desired, state.members, this.#clock.now())
      : await readChains(read, desired, state.members, this.#clock.now());
    const needed = all.filter(({ member, chain }) => chain.ok || !isLeaving(state, member));
    const checked = await checkMemberIdentity(this.#secrets, { desired, state }, needed, this.#clock.now());
    const found = await Promise.all(checked.map((one) => this.#checkOverlap(state.uid, one)));
    // The running members change together or not at all.
    const rejected = found.find(({ member, chain }) => !chain.ok && member.activated !== null)?.chain;
    const chains = new Map<string, Chain>();
    const problems: Record<string, CertificateProblem> = {};
    for (const { member, chain: own } of found) {
      const chain = member.activated === null ? own : (rejected ?? own);
      if (chain.ok) chains.set(member.name, chain.value);
      else problems[member.name] = chain.error;
    }
    const [first] = involvesX509({ desired, state }) ? chains.values() : [];
    return {
      ...(first && { memberAttributes: subjectAttributes(first.leaf.subject) }),
      chains,
      problems,
      offers: Object.fromEntries([...chains].map(([name, chain]) => [name, offerOf(chain)])),
    };
  }

  /** OpenSSL tells CAs of the same name apart only by key identifiers, and both are trusted during a change. */
  async #checkOverlap(uid: string, found: MemberChain): Promise<MemberChain> {
    const { member, chain, secret } = found;
    const held = member.activated?.certificate;
    if (!chain.ok || held?.suppliedChain === undefined) return found;
    const old = await this.#secrets.get(trustedCaSecret(uid, held.issuer));
    const oldChain = await heldChain(this.#secrets, uid, member);
    if (old === null || oldChain === null || held.notAfter <= this.#clock.now()) return found;
    const { trusted, pem, cluster } = chain.value;
    if (trusted.every((ca) => held.trust.includes(fingerprintOf(ca)))) return found;
    const failure =
      (await handshakeFailure(pem, old.reveal() + trusted.join(''), cluster?.pem)) ??
      (await handshakeFailure(oldChain.pem, trusted.join('') + old.reveal(), oldChain.clusterPem));
    const cause = `the new CA cannot be trusted together with the current one (${failure}); give it another subject`;
    return failure === null ? found : { ...found, chain: invalidSecret(secret, cause) };
  }

  /** The return to Belay's own CA. While TLS is being disabled, members keep their certificates. */
  async #issued({ desired, state }: Configured): Promise<Material> {
    const message = await issuedProblem(this.#secrets, state, this.#clock.now());
    if (message !== null) {
      const waiting = state.members.filter((m) => desired.tlsMode !== 'disabled' || m.activated === null);
      const problem = { reason: 'InvalidCertificate', message } as const;
      return {
        offers: {},
        problems: Object.fromEntries(waiting.map((m) => [m.name, problem])),
        chains: new Map(),
      };
    }
    const authority = await this.#credentials.readAuthority(state.uid);
    const offers: Record<string, CertificateOffer> = {};
    for (const { name, activated } of state.members) {
      if (authority === null || (desired.tlsMode === 'disabled' && activated !== null)) continue;
      const { issuer, trust, notAfter } = authority;
      offers[name] = { fingerprint: '', issuer, trust, notAfter };
    }
    return { offers, problems: {}, chains: new Map() };
  }

  async #bundle(uid: string, trust: string, { chains }: Material): Promise<string> {
    const own = certificateBlocks(await this.#credentials.caPem(uid)).map((pem) => new X509Certificate(pem));
    const known = [...own, ...[...chains.values()].flatMap((chain) => chain.trusted)];
    const pems = await Promise.all(
      trust
        .split(' ')
        .map((ca) =>
          this.#keep(trustedCaSecret(uid, ca), known.find((one) => fingerprintOf(one) === ca)?.toString()),
        ),
    );
    return pems.map((pem) => pem.reveal()).join('');
  }

  async #keepChain(
    uid: string,
    member: MemberState,
    digest: string,
    chain: Chain | undefined,
  ): Promise<StoredChain> {
    const prefix = chainSecrets(uid, member.name);
    const needed = [digest, usesTls(member) ? member.activated?.certificate?.suppliedChain : undefined];
    for (const name of await this.#secrets.list(prefix))
      if (!needed.includes(name.slice(prefix.length))) await this.#secrets.delete(name);
    return splitChain(await this.#keep(prefix + digest, chain && joinChain(chain)));
  }

  #keep(name: string, pem: string | undefined): Promise<Secret<string>> {
    return this.#secrets.ensure(name, () => {
      if (pem !== undefined) return pem;
      throw new BelayError('SecretMissing', `secret ${name} is missing from the store`, {
        fix: 'restore it from a backup of the store',
      });
    });
  }
}

function offerOf({ leaf, root, trusted, cluster, ...own }: Chain): CertificateOffer {
  const path = [...own.path, ...(cluster?.path ?? [])];
  const first = path.reduce((a, b) => (a.validToDate <= b.validToDate ? a : b));
  return {
    fingerprint: fingerprintOf(leaf),
    notAfter: first.validToDate.getTime(),
    issuer: fingerprintOf(root),
    trust: trustOf([...new Set(trusted.map(fingerprintOf))]),
    suppliedChain: createHash('sha256').update(path.join('')).digest('hex'),
    ...(first === leaf || first === cluster?.leaf ? {} : { expiringCa: distinguishedName(first.subject) }),
  };
}
