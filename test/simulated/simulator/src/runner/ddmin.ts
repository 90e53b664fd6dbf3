/** Delta debugging: finds the part of a list that is needed for a failure. */

/**
 * Returns a minimal subsequence of `items` for which `fails` is still true. `fails(items)` must be true. Tries removing
 * large chunks first, then smaller ones, until no single item can be removed. A caller can cut the search short by
 * always returning false from `fails`; the result may then not be minimal.
 */
export function ddmin<T>(
  items: readonly T[],
  fails: (part: readonly T[]) => boolean,
): readonly T[] {
  if (items.length === 0 || fails([])) return []
  let kept = items
  let size = Math.ceil(items.length / 2)
  for (;;) {
    const before = kept.length
    // From the end, because later items depend on earlier ones.
    for (let end = kept.length; end > 0; end -= size) {
      const start = Math.max(0, end - size)
      if (start === 0 && end >= kept.length) continue
      const rest = [...kept.slice(0, start), ...kept.slice(end)]
      if (fails(rest)) kept = rest
    }
    if (size > 1) size = Math.ceil(size / 2)
    else if (kept.length === before) return kept
  }
}
