/** Names of secrets, finalizers, labels and annotations. */

/** Held on a MongoDB until its platform resources are deleted. */
export const CLUSTER_FINALIZER = 'belay.dev/cluster';
/** Held on a MongoDBUser until the database user is dropped. */
export const USER_FINALIZER = 'belay.dev/database-user';
/** Held on an Operation until it has ended, so that deleting one that runs stops it first. */
export const OPERATION_FINALIZER = 'belay.dev/operation';
/** Held on a Backup until its files are removed from the storage. */
export const BACKUP_FINALIZER = 'belay.dev/backup-files';
/** Held on a RestoreDrill until its scratch database is deleted. */
export const DRILL_FINALIZER = 'belay.dev/scratch-database';
/** Label on an Operation: the name of its target MongoDB. */
export const OPERATION_TARGET_LABEL = 'belay.dev/mongodb';
/** Annotation on an Operation: the name of the token that created it. */
export const REQUESTED_BY_ANNOTATION = 'belay.dev/requested-by';
/** Annotation on an Operation: cancellation was requested. */
export const CANCEL_ANNOTATION = 'belay.dev/cancel-requested';
/** Set by `belay delete --keep-volumes`, and removed when the cluster resumes. */
export const KEPT_ANNOTATION = 'belay.dev/kept-by-delete';
/** On a MongoDBUser: the uid of its deleted database. Applying the MongoDBUser again removes it. */
export const LEFT_ANNOTATION = 'belay.dev/database-deleted';
/** A JSON array of admission warnings, which the status repeats. */
export const WARNINGS_ANNOTATION = 'belay.dev/warnings';

/** Prefix of a cluster's secrets, except its CA. */
export const clusterSecrets = (uid: string): string => `clusters/${uid}/`;
/** Database CAs have their own prefix so that control planes can poll them for changes cheaply. */
export const DATABASE_CAS = 'database-cas/';
export const databaseCaSecrets = (uid: string): string => `${DATABASE_CAS}${uid}/`;
export const databaseCaSecret = (uid: string): string => `${databaseCaSecrets(uid)}ca`;
export const keyFileSecret = (uid: string): string => `clusters/${uid}/keyfile`;
/** Copies of the encrypted files that open the backups in one directory of a storage. */
export const keyFilesSecret = (uid: string, storage: string, directory: string): string =>
  `clusters/${uid}/key-files/${storage}/${directory}`;
/** The key that an adopted replica set had. */
export const importedKeySecret = (uid: string): string => `clusters/${uid}/imported-key`;
/** HMAC key behind the owner markers and the rotated keyfile keys. It never leaves the control plane. */
export const ownerKeySecret = (uid: string): string => `clusters/${uid}/owner-key`;
/** After a take-over: a rotated key and a marker's proof, which came from the lost owner key. */
export const inheritedKeySecret = (uid: string, id: string): string => `clusters/${uid}/inherited-keys/${id}`;
export const inheritedProofSecret = (uid: string, member: string): string =>
  `clusters/${uid}/inherited-proofs/${member}`;
/** Prefix of the digests of the records that were last written to each location. */
export const recordWrites = (uid: string): string => `clusters/${uid}/records/`;
export const systemPasswordSecret = (uid: string, user: string): string => `clusters/${uid}/users/${user}`;
/** The prefix of the system users' names, if they have one. */
export const userPrefixSecret = (uid: string): string => `clusters/${uid}/user-prefix`;
/** Prefix of the passwords staged during a rotation. */
export const stagedPasswords = (uid: string): string => `clusters/${uid}/next-users/`;

/** Prefix of what a recovery has prepared for a database that does not exist yet. */
export const recoverySecrets = (namespace: string, name: string): string =>
  `recoveries/${namespace}/${name}/`;

/** Prefix of a member's secrets. The trailing slash keeps `orders-1` from matching `orders-10`. */
export const memberSecrets = (uid: string, member: string): string => `clusters/${uid}/members/${member}/`;
/** Key and certificate of one member as one PEM. */
export const memberCertificateSecret = (uid: string, member: string): string =>
  `${memberSecrets(uid, member)}certificate`;

/** The member's next certificate, stored before it is sent. */
export const stagedCertificateSecret = (uid: string, member: string): string =>
  `${memberSecrets(uid, member)}next-certificate`;

/** Prefix of the secrets that documents refer to by name. */
export const NAMED_SECRETS = 'users/';
export const namedSecret = (namespace: string, secret: string, key: string): string =>
  `users/${namespace}/${secret}/${key}`;
export const namedSecretPrefix = (namespace: string, secret: string): string =>
  `users/${namespace}/${secret}/`;

/** The HMAC key for password fingerprints, which keeps them from being used to guess a password. */
export const FINGERPRINT_KEY = 'installation/fingerprint-key';

/** On a Backup: why the last drill could not restore it. */
export const DRILL_FAILURE_ANNOTATION = 'belay.dev/drill-failure';
/** On a Backup: the last drill has validated its collections. */
export const VALIDATED_ANNOTATION = 'belay.dev/validated';

/** On a BackupStorage: the digest of the location that may get secrets, and who has approved it. */
export const APPROVAL_ANNOTATION = 'belay.dev/approved';

/** `project ID` or `organisation ID`. Documents cannot set it. */
export const MANAGER_ANNOTATION = 'belay.dev/managed-by';
