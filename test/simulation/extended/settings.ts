/** A model of `applySettings`. Which options need a restart is the product's rule. */

import type { Supervisor } from '../../../src/agent/core/process/supervisor.ts';
import { refusedHere } from '../../../src/agent/features/commands/localRefusals.ts';
import { settingsChange } from '../../../src/model/mongodb/runtimeSettings.ts';
import type { CommandOutcome, MemberGoalConfig } from '../../../src/protocol/goalConfig.ts';
import {
  type ApplySettingsCommand,
  RESTART_REQUIRED,
  SETTING_REFUSED,
} from '../../../src/protocol/settings.ts';
import { done } from '../commands.ts';
import type { Run } from '../machine.ts';

/** The server refuses the value 0 for this parameter, at startup and at run time. */
export const REFUSED_SETTING = 'transactionLifetimeLimitSeconds';

export const refusedSetting = (config: MemberGoalConfig['userConfig']): string | null =>
  JSON.stringify(config).includes(`${REFUSED_SETTING}":0`)
    ? `setParameter.${REFUSED_SETTING}: must be at least 1`
    : null;

interface Member {
  readonly run: Run;
  readonly config: MemberGoalConfig;
  readonly supervisor: Supervisor;
  readonly publish: (config: MemberGoalConfig) => void;
}

export function applySettings(
  { run, config, supervisor, publish }: Member,
  { configVersion, userConfig, hash }: ApplySettingsCommand,
): CommandOutcome {
  if (configVersion < config.configVersion)
    return refusedHere('StaleSnapshot', 'the member has a newer configuration', 'transient');
  const { restart } = settingsChange(config.userConfig, userConfig, run.process.options.version);
  if (!supervisor.isSettled || restart.length > 0)
    return refusedHere(RESTART_REQUIRED, 'the process has another change pending', 'permanent');
  const refusal = refusedSetting(userConfig);
  if (refusal !== null) return refusedHere(SETTING_REFUSED, refusal, 'permanent');
  try {
    supervisor.keepFor(configVersion, () => publish({ ...config, configVersion, userConfig, hash }));
  } catch (failure) {
    return refusedHere('DiskFull', (failure as Error).message, 'transient');
  }
  run.userConfig = userConfig;
  return done();
}
