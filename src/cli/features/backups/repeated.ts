/** Finds the work of an interrupted command. A second restore would replace the data again, with the writes since the first. */

import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { ignoring, permanent } from '../../../base/error.ts';
import { hash } from '../../../base/rng.ts';
import { cloneRestoreName } from '../../../mongodb/plan/protection/restore/source.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { resultOf, stateOf } from '../../core/jobs.ts';
import type { Options } from '../../core/options.ts';
import { findDatabase } from './restorePoint.ts';

const COMMAND_LABEL = 'belay.dev/command';
/** The options that choose the data. A Restore's spec cannot be compared instead, because `latest` is resolved anew at each call. */
const CHOICES = [
  'backup',
  'backupNamespace',
  'time',
  'position',
  'collection',
  'as',
  'replace',
  'databases',
  'users',
  'usersOnly',
  'previousData',
  'from',
  'transform',
];

/** Labels that are equal for the Restores of equal commands. `subject` is the database, or the restore to undo. A named Restore needs none. */
export const commandLabels = (subject: string, options: Options): Readonly<Record<string, string>> =>
  options['name']
    ? {}
    : {
        [COMMAND_LABEL]: hash(JSON.stringify([subject, ...CHOICES.map((name) => options[name])])).toString(
          36,
        ),
      };

/** The unfinished Restore of the same command. Throws, with its result, if the command names a Restore that exists. */
export async function restoreOfSameCommand(
  { client, namespace }: Context,
  subject: string,
  options: Options,
): Promise<ApiObject<'Restore'> | undefined> {
  const restores = await listAll(client, 'restores', namespace);
  const named = restores.find(({ metadata }) => metadata.name === options['name']);
  if (named !== undefined)
    throw permanent(
      'AlreadyExists',
      `restores/${named.metadata.name} already exists, with the state ${resultOf(named)}`,
      `to follow it, run ${belay(namespace, 'wait', `restores/${named.metadata.name}`)}; only for another restore, choose another --name`,
    );
  const label = commandLabels(subject, options)[COMMAND_LABEL];
  const isSame = ({ metadata }: ApiObject): boolean =>
    label !== undefined && metadata.labels?.[COMMAND_LABEL] === label;
  return restores.find((each) => isSame(each) && ['Waiting', 'Running'].includes(stateOf(each)));
}

/** Refuses a clone that exists, and says what state it is in. Success would let a script take an old clone for a new one. */
export async function refuseExistingClone(context: Context, name: string): Promise<void> {
  const { client, namespace } = context;
  const clone = await findDatabase(context, name);
  if (clone?.spec.dataSource === undefined) return;
  const restore = await getObject(client, 'restores', namespace, cloneRestoreName(clone.metadata)).catch(
    ignoring('NotFound'),
  );
  throw permanent(
    'AlreadyExists',
    `MongoDB ${namespace}/${name} already exists, and is a clone${restore ? `; its restore has the state ${resultOf(restore)}` : ''}`,
    `to wait until it is Ready, run ${belay(namespace, 'wait', 'mongodb', name)}; for another clone, choose another name`,
  );
}
