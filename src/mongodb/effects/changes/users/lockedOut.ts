/** Keeps a MongoDBUser from logging in after a lock-out that could not replace its credentials. */

import { NOWHERE } from '../../../../model/kinds/role.ts';
import type { DesiredUser } from '../../../plan/changes/users/types.ts';

/** Identifies the credentials. A certificate is not known, so its user stays locked out for as long as the document exists. */
export const lockOutMark = ({ passwordFingerprint, uid }: DesiredUser): string => passwordFingerprint ?? uid;

/** The restriction is applied like a declared one, so it also returns after a restore, and is reset when the credentials change. */
export const withLockOut = (user: DesiredUser, mark: string | undefined): DesiredUser =>
  mark === lockOutMark(user)
    ? { ...user, lockedOut: true, options: { ...user.options, authenticationRestrictions: NOWHERE } }
    : user;
