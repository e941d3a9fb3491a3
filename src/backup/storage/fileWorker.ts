/** A process that makes the file system calls of one storage for its parent. See `mount.ts`. */
import { discardedMessage, FILE_CALLS, type FileReply, type FileRequest, hasOpenFiles } from './fileCalls.ts';

const CLEANUP_LIMIT = 1_000;
/** The temporary files of the running writes. */
const unfinished = new Set<string>();

async function answer({ id, name, args }: FileRequest): Promise<void> {
  const call = FILE_CALLS[name] as (...args: readonly unknown[]) => Promise<unknown>;
  if (name === 'open' && args[2] === 'w') unfinished.add(String(args[1]));
  const outcome = await call(...args).then(
    (result) => ({ result }),
    ({ message, code }: NodeJS.ErrnoException) => ({ error: { message, code } }),
  );
  if (name === 'rename' || name === 'remove') unfinished.delete(String(args[0]));
  process.send?.({ id, ...outcome, hasOpenFiles: hasOpenFiles() } satisfies FileReply, () => {});
  discardedMessage([...args, 'result' in outcome && outcome.result]);
}

process.on('message', answer);
process.on('disconnect', () => {
  // An ordinary exit would wait for the threads that hang.
  const exit = (): boolean => process.kill(process.pid, 'SIGKILL');
  setTimeout(exit, CLEANUP_LIMIT);
  void Promise.allSettled([...unfinished].map(FILE_CALLS.remove)).then(exit);
});
// A service manager signals all processes of a service, and the parent still uploads while it stops.
process.on('SIGTERM', () => {});
