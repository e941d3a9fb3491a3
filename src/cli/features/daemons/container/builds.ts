/**
 * Keeps the MongoDB builds that members run on the volume, where the agent looks first. A new image may lack a build, or have
 * the same version from another source, which may be unable to open the data.
 */
import { existsSync, readdirSync } from 'node:fs';
import { cp, realpath, rm } from 'node:fs/promises';
import path from 'node:path';
import { Inventory, type ServiceRecord } from '../../../../agent/core/host/inventory.ts';
import { readSpace } from '../../../../agent/core/host/space.ts';
import { openLayout } from '../../../../agent/core/layout.ts';
import { attempt, succeeds } from '../../../../base/attempt.ts';
import { asBelayError } from '../../../../base/error.ts';
import { formatBytes } from '../../../../base/units.ts';
import { addBuild, hasBuild } from '../../../../install/cache.ts';
import { MONGODB } from '../../../../install/mongodb.ts';
import { directoriesFor } from '../../../../install/settings.ts';
import { compareVersions } from '../../../../model/index.ts';
import { isWithin } from '../../../../system/mounts.ts';
import type { Io } from '../../../core/io.ts';
import type { Terminal } from '../../../core/output.ts';
import { BUILD_POLL, SPACE_FOR_BUILD } from './limits.ts';

/** The installer uses it too, because it cannot write to the image. */
export const buildsIn = (agentDir: string): string => path.join(agentDir, 'mongodb');

export const membersIn = (agentDir: string): readonly ServiceRecord[] =>
  new Inventory(openLayout(agentDir), '').services();

const versionsInUse = (agentDir: string): readonly string[] => [
  ...new Set(membersIn(agentDir).flatMap(({ version }) => version ?? [])),
];

/** Copies each build when a member first uses it, until the signal aborts. */
export async function keepBuilds(
  agentDir: string,
  io: Io,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<void> {
  const [image = ''] = directoriesFor('mongodb', 'BELAY_INSTALL_DIR', io.env).directories;
  const tried = new Set<string>();
  for (; !signal.aborted; await io.sleep(BUILD_POLL, signal))
    for (const version of attempt(() => versionsInUse(agentDir), [])) {
      const source = path.join(image, version);
      if (tried.has(version) || !existsSync(source) || hasBuild(path.join(buildsIn(agentDir), version)))
        continue;
      tried.add(version);
      try {
        await copyBuild(source, agentDir, version);
        terminal.out(`copied MongoDB ${version} to the volume, so that it does not depend on the image`);
      } catch (failure) {
        terminal.err(
          `warning: cannot copy MongoDB ${version} to the volume: ${asBelayError(failure).message}; restart with this image to try again, before you change to another`,
        );
      }
    }
}

async function copyBuild(source: string, agentDir: string, version: string): Promise<void> {
  if ((readSpace(agentDir)?.freeBytes ?? 0) < SPACE_FOR_BUILD)
    throw new Error(`less than ${formatBytes(SPACE_FOR_BUILD)} is free`);
  await addBuild(buildsIn(agentDir), version, async (target) => {
    await cp(await realpath(source), target, { recursive: true, verbatimSymlinks: true });
    await MONGODB.verify(target, version);
  });
}

/** Frees the space of old copies, and says if a member cannot run its own. Call it while no member runs. */
export async function reviewBuilds(agentDir: string, terminal: Terminal): Promise<void> {
  await removeOldBuilds(agentDir).catch(() => {});
  for (const version of versionsInUse(agentDir)) {
    if (await succeeds(MONGODB.verify(path.join(buildsIn(agentDir), version), version))) continue;
    terminal.err(
      `warning: the volume has no working copy of MongoDB ${version}, so Belay takes it from the image or an installation source, whose build may differ; if the member does not start, return to the previous image`,
    );
  }
}

/** Removes the builds that are older than those of all members. */
async function removeOldBuilds(agentDir: string): Promise<void> {
  const directory = buildsIn(agentDir);
  const used = versionsInUse(agentDir);
  for (const version of attempt(() => readdirSync(directory), []).filter(MONGODB.supports)) {
    if (used.length === 0 || used.some((other) => compareVersions(version, other) >= 0)) continue;
    const build = path.dirname(await realpath(path.join(directory, version)));
    if (!isWithin(build, path.join(await realpath(directory), '.builds'))) continue;
    await rm(path.join(directory, version));
    await rm(build, { recursive: true, force: true });
  }
}
