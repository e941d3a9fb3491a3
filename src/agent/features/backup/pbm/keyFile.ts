/**
 * Gives PBM the S3 keys in an AWS credentials file, because it keeps its configuration in the database and in each backup.
 * PBM reads the file for every operation, so new keys need no restart.
 */
import { existsSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import type { BackupGoal } from '../../../../protocol/backups.ts';
import type { S3Keys } from '../../../../protocol/storage.ts';
import { derivedWriteIfChanged, PRIVATE, removeQuietly } from '../../../../system/files.ts';

/** The variables with which the AWS SDK would prefer an identity of the host, or fall back to one. */
const HOST_IDENTITY =
  /^AWS_(ACCESS_KEY|SECRET_|SESSION_TOKEN|(DEFAULT_)?PROFILE|ROLE_|WEB_IDENTITY|CONTAINER_)/i;

type Environment = Record<string, string>;

function profileOf({ accessKeyId, secretAccessKey }: S3Keys): string {
  const [id, key] = [accessKeyId.reveal(), secretAccessKey.reveal()];
  // The format has no escapes. A line break would add a setting, and " #" would begin a comment.
  if ([id, key].some((value) => /\p{Cc}|\s[#;]/u.test(value)))
    throw new Error('PBM cannot use S3 keys with a control character, or with a space before # or ;');
  return `[default]\naws_access_key_id = "${id}"\naws_secret_access_key = "${key}"\n`;
}

export class KeyFile {
  readonly #path: string;

  /** `directory` is PBM's. */
  constructor(directory: string) {
    this.#path = join(directory, 'aws-credentials');
  }

  /** Writes the goal's keys, or removes the file. */
  follow(goal: BackupGoal['keyFile']): void {
    if (goal === undefined) removeQuietly(this.#path);
    else derivedWriteIfChanged(this.#path, goal.keys ? profileOf(goal.keys) : '', PRIVATE);
  }

  /** While the file exists, it is PBM's only source of keys. */
  applyTo(environment: Environment): Environment {
    if (!existsSync(this.#path)) return environment;
    return {
      ...Object.fromEntries(Object.entries(environment).filter(([name]) => !HOST_IDENTITY.test(name))),
      AWS_SHARED_CREDENTIALS_FILE: this.#path,
      AWS_CONFIG_FILE: devNull,
      AWS_EC2_METADATA_DISABLED: 'true',
    };
  }
}
