/** Finds the workloads: each file of `workloads/` is the recipe of its name. */
import { readdirSync } from 'node:fs'
import type { Recipe } from './recipe.ts'

/** Returns the names of all recipes with a workload. */
export function recipeNames(): readonly string[] {
  const files = readdirSync(new URL('workloads', import.meta.url))
  return files.map((file) => file.replace(/\.ts$/, '')).sort()
}

/** Loads a workload. Throws for an unknown name. */
export async function loadRecipe(name: string): Promise<Recipe> {
  if (!recipeNames().includes(name)) {
    throw new Error(`there is no recipe "${name}"; take one of ${recipeNames().join(', ')}`)
  }
  const { recipe } = (await import(`./workloads/${name}.ts`)) as { readonly recipe: Recipe }
  return recipe
}
