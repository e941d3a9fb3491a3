/** `belay operator`. Logs go to stderr as JSON lines. */

import { readFile } from 'node:fs/promises';
import { parse } from 'yaml';
import { asBelayError, usage } from '../../../base/error.ts';
import { decodeTextOrThrow } from '../../../model/input/encoding.ts';
import { isDnsLabel } from '../../../model/schema/network.ts';
import { isMap, type Loose } from '../../../model/schema/paths.ts';
import { runOperator } from '../../../operator/operator.ts';
import type { Architecture } from '../../../operator/plan/architecture.ts';
import { makeLog } from '../../../security/log.ts';
import { parseAddress } from '../../../server/core/address.ts';
import { systemClock } from '../../../server/core/clock.ts';
import { untilSignal } from './lifetime.ts';

/** The operator's options that have a flag of the same name and type. */
type Direct = Omit<
  Parameters<typeof runOperator>[0],
  'listen' | 'webhookListen' | 'pods' | 'namespaces' | 'useVault' | 'log' | 'clock'
>;

interface OperatorFlags extends Direct {
  readonly image: string;
  readonly pinImage: boolean | undefined;
  readonly imagePullPolicy: string | undefined;
  readonly imagePullSecret: readonly string[];
  readonly podTemplate: string | undefined;
  readonly defaultArchitecture: Architecture | undefined;
  readonly watchNamespace: readonly string[];
  readonly listen: string;
  readonly webhookListen: string;
}

export async function operator(flags: OperatorFlags): Promise<void> {
  const invalid = flags.watchNamespace.find((name) => !isDnsLabel(name));
  if (invalid !== undefined)
    throw usage(
      `--watch-namespace ${invalid} is not a namespace name`,
      'repeat the flag for each namespace, or omit it to watch all',
    );
  // The variable and its values are those of MongoDB's operator.
  const backend = process.env['SECRET_BACKEND'] || 'K8S_SECRET_BACKEND';
  if (backend !== 'K8S_SECRET_BACKEND' && backend !== 'VAULT_BACKEND')
    throw usage(
      `SECRET_BACKEND=${backend} is not a secret storage tool`,
      'set it to VAULT_BACKEND or K8S_SECRET_BACKEND',
    );
  const options = {
    ...flags,
    useVault: backend === 'VAULT_BACKEND',
    namespaces: flags.watchNamespace,
    listen: parseAddress(flags.listen),
    webhookListen: parseAddress(flags.webhookListen),
    pods: {
      image: flags.image,
      isPinned: flags.pinImage,
      imagePullPolicy: flags.imagePullPolicy,
      imagePullSecrets: flags.imagePullSecret,
      architecture: flags.defaultArchitecture,
      template: flags.podTemplate === undefined ? {} : await readTemplate(flags.podTemplate),
    },
    log: makeLog({ level: 'info' }),
    clock: systemClock,
  };
  const { stopped, release } = untilSignal();
  await runOperator(options, stopped).finally(release);
}

async function readTemplate(file: string): Promise<Loose> {
  try {
    const template: unknown = parse(decodeTextOrThrow(await readFile(file))) ?? {};
    if (isMap(template) && Object.keys(template).every((key) => key === 'metadata' || key === 'spec'))
      return template;
    throw new Error('a pod template has only the fields metadata and spec');
  } catch (error) {
    throw usage(`--pod-template ${file}: ${asBelayError(error).message}`);
  }
}
