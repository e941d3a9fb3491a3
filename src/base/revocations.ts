/** Records of revoked access, and the one rule for a credential that older data or an older state would bring back. */

import type { Millis } from './units.ts';

/** A user in MongoDB. `database` is the `namespace/name` of its MongoDB, and `name` is `db.username`. */
interface UserCredential {
  /** `user`: it was dropped. `password`: its password was replaced. */
  readonly kind: 'user' | 'password';
  readonly database: string;
  readonly name: string;
}

/** The name is the id of an API token, the public key of an API key, or the name of a host whose keys no longer count. */
interface OwnCredential {
  readonly kind: 'token' | 'apiKey' | 'host';
  readonly database?: undefined;
  readonly name: string;
}

export type Revocable = UserCredential | OwnCredential;

/** A password that no Secret document sets again. `secret` is its path in the store. */
export interface BarredPassword {
  readonly secret: string;
  readonly digest: string;
}

/** The latest revocation of one credential. A name can be used and revoked again, so `revision` counts its revocations. */
export type Revocation = Revocable & {
  readonly revision: number;
  readonly at: Millis;
  readonly barred?: readonly BarredPassword[];
  /** Marks the credentials of a MongoDBUser that a lock-out could not replace. */
  readonly lockedOut?: string;
};

export const REVOCATION_KIND = 'Revocation';

declare module './objectTypes.ts' {
  interface ObjectTypes {
    [REVOCATION_KIND]: { spec: Revocation; status: never };
  }
}

export const identityOf = ({ kind, database = '', name }: Revocable): string => `${kind} ${database} ${name}`;

/** The revocations in `known` that were made after a copy was taken, which had the records `copied`. No clock is involved. */
export function revokedSince(
  known: readonly Revocation[],
  copied: readonly Revocation[],
): readonly Revocation[] {
  const revisions = new Map(copied.map((record) => [identityOf(record), record.revision]));
  const later = known
    .filter((record) => record.revision > (revisions.get(identityOf(record)) ?? 0))
    .toSorted((a, b) => a.revision - b.revision);
  return [...new Map(later.map((record) => [identityOf(record), record])).values()];
}

/** What the present knows about the credentials of a copy. */
export interface Present {
  /** The credentials that are declared or in use now. */
  readonly current: readonly Revocable[];
  readonly revoked: readonly Revocable[];
}

/** `unknown`: it may have been revoked without a record, or Belay has never managed it. */
export type Verdict = 'valid' | 'revoked' | 'unknown';

/** Access comes from the present. A name that is in use again is valid, whatever was revoked under it before. */
export function judgeAccess({ current, revoked }: Present): (credential: Revocable) => Verdict {
  const [valid, ended] = [new Set(current.map(identityOf)), new Set(revoked.map(identityOf))];
  return (credential) => {
    const identity = identityOf(credential);
    if (valid.has(identity)) return 'valid';
    return ended.has(identity) ? 'revoked' : 'unknown';
  };
}
