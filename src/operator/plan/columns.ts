/** The status fields behind the columns HEALTH and PROBLEMS of `kubectl get mdb`. */
import { MINUTE } from '../../base/units.ts';
import { problemInfo } from '../../model/kinds/problemTable.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { healthIn } from './health.ts';
import { reportedIn } from './reported.ts';

const MAX_CODES = 3;

/** `status` is about to be written. `dangers` are what a serving database must not hide, worst first. */
export function columnFields(status: Loose, dangers: readonly string[]): Loose {
  const health = healthIn(status);
  // The column falls back to `state`, which stays a statement about availability alone.
  const danger = dangers[0] ?? (hasFailingBackups(status) ? 'BackupFailing' : undefined);
  const summary = health?.state === 'Healthy' ? danger : undefined;
  const codes = [...new Set([...dangers, ...alertingCodes(status)])];
  const shown =
    codes.length > MAX_CODES ? [...codes.slice(0, MAX_CODES), `+${codes.length - MAX_CODES}`] : codes;
  return {
    health: health && { ...health, summary },
    problemSummary: shown.length === 0 ? undefined : shown.join(','),
  };
}

/** A problem whose alert has a longer delay also occurs in normal operation, such as after a restore. */
const hasFailingBackups = (status: Loose): boolean =>
  reportedIn(status).problems.some(({ code }) => {
    const { source, severity = '', delay = 0 } = problemInfo(code) ?? {};
    return source === 'BackupReady' && ['warning', 'critical'].includes(severity) && delay <= 5 * MINUTE;
  });

/** The codes of the problems that raise an alert if they last, critical ones first. */
function alertingCodes(status: Loose): readonly string[] {
  const withSeverity = (severity: string): readonly string[] =>
    reportedIn(status).problems.flatMap(({ code }) => {
      const info = problemInfo(code);
      if (info?.alert === undefined || info.severity !== severity) return [];
      return info.source === 'DataMissing' ? info.source : code;
    });
  return [...withSeverity('critical'), ...withSeverity('warning')];
}
