/** The change that sets the rules of a group. */
import { Buffer } from 'node:buffer'
import {
  formatRules,
  groupRulesName,
  parseRules,
  rulesBytes,
  rulesName,
  type GroupRules,
} from '../format/group-rules.ts'
import type { QueueLayout } from '../format/layout.ts'
import { textOf } from '../format/stored-json.ts'
import type { Change } from './change.ts'

/** Replaces some fields of a group's rules. Returns false if the queue cannot have such rules yet. */
export function changeRules(
  layout: QueueLayout,
  group: string,
  fields: GroupRules,
): Change<boolean> {
  const [counterPath, path] = [layout.ofGroups(rulesName), layout.ofGroups(groupRulesName(group))]
  const hasRules = (fields.limits ?? fields.isPaused) !== undefined
  const kind = fields.limits?.maxBytes === undefined ? 'limits' : 'caps'
  return {
    reads: { records: [counterPath, path], groupRules: hasRules ? kind : undefined },
    bytes: 0,
    apply(draft, { recordAt, groupRules }) {
      const [counter, stored] = [recordAt(counterPath), recordAt(path)]
      if (counter === undefined || (kind === 'caps' && groupRules !== kind)) return !hasRules
      const drafted = draft.records.get(path)
      const before =
        drafted === undefined ? stored && textOf(stored.data) : (drafted.data as string | undefined)
      const old = before === undefined ? {} : parseRules(Buffer.from(before), path)[1]
      const after = formatRules(group, { ...old, ...fields })
      if (after === before) return true
      draft.growth.bytes +=
        (Number(after !== undefined) - Number(before !== undefined)) * rulesBytes
      draft.setRecord(path, after, stored?.stat.version)
      const fence = Number(textOf(counter.data))
      draft.setRecord(counterPath, String(fence + 1), counter.stat.version)
      draft.passedRulesFence = fence
      return true
    },
  }
}
