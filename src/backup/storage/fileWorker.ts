/** A process that makes the file system calls of one storage for its parent. See `mount.ts`. */
import { discardedMessage, FILE_CALLS, type FileReply, type FileRequest, hasOpenFiles } from './fileCalls.ts';

async function answer({ id, name, args }: FileRequest): Promise<void> {
  const call = FILE_CALLS[name] as (...args: readonly unknown[]) => Promise<unknown>;
  const outcome = await call(...args).then(
    (result) => ({ result }),
    ({ message, code }: NodeJS.ErrnoException) => ({ error: { message, code } }),
  );
  process.send?.({ id, ...outcome, hasOpenFiles: hasOpenFiles() } satisfies FileReply);
  discardedMessage([...args, 'result' in outcome && outcome.result]);
}

process.on('message', answer);
// An ordinary exit would wait for the threads that hang.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
// A service manager signals all processes of a service, and the parent still uploads while it stops.
process.on('SIGTERM', () => {});
