/** Reads the rules of groups, and keeps a copy of them. */
import type { Call, Change, ZnodeSource } from '@conclave/core'
import { scanned } from '../../support/calls/scanned.ts'
import {
  groupRulesName,
  isGroupRulesName,
  parseRules,
  parseRulesFence,
  rulesFolders,
  rulesName,
  type GroupRules,
} from '../format/group-rules.ts'
import type { QueueLayout } from '../format/layout.ts'

/** All rules of a queue, as a watch of `jobs` keeps them. */
export class RulesCopy {
  /** It has every change up to the one that has made this fence. */
  fence = 0
  readonly byGroup = new Map<string, GroupRules>()
  /** The group of each znode, by its name below `jobs`. */
  readonly #groups = new Map<string, string>()
  #fenceZxid = 0

  /** The fence is read first, so that no rule is older. */
  static async read(source: ZnodeSource, layout: QueueLayout, call: Call): Promise<RulesCopy> {
    const copy = new RulesCopy()
    const [, fence] = await scanned(source, layout.ofGroups(rulesName), 'children', call)
    if (fence === undefined) return copy
    copy.fence = parseRulesFence(fence.path) ?? 0
    copy.#fenceZxid = fence.stat.czxid
    const folders = rulesFolders().map((name) =>
      scanned(source, layout.ofGroups(name), 'children', call),
    )
    for (const [, ...znodes] of await Promise.all(folders))
      for (const { path, data } of znodes) copy.#set(layout.groupsNameAt(path) as string, data)
    return copy
  }

  /** Notes a change of the znode with this name below `jobs`. Returns the group whose rules it has changed, if any. */
  onWatched(
    name: string,
    { type, data, zxid }: Exclude<Change, { type: 'gap' }>,
  ): string | undefined {
    if (zxid <= this.#fenceZxid || !name.startsWith(rulesName)) return undefined
    if (type === 'created') this.fence = parseRulesFence(name) ?? this.fence
    return isGroupRulesName(name) ? this.#set(name, data) : undefined
  }

  #set(name: string, data: Uint8Array | undefined): string | undefined {
    if (data === undefined) {
      const group = this.#groups.get(name)
      this.#groups.delete(name)
      if (group !== undefined) this.byGroup.delete(group)
      return group
    }
    const [group, rules] = parseRules(data, name)
    this.#groups.set(name, group)
    this.byGroup.set(group, rules)
    return group
  }
}

/** Returns the groups that have limits of their own, or are paused. */
export async function readGroupRules(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<Map<string, GroupRules>> {
  return (await RulesCopy.read(source, layout, call)).byGroup
}

export async function readRulesOf(
  source: ZnodeSource,
  layout: QueueLayout,
  group: string,
  call: Call,
): Promise<GroupRules> {
  const [found] = await scanned(source, layout.ofGroups(groupRulesName(group)), 'node', call)
  return found === undefined ? {} : parseRules(found.data, found.path)[1]
}
