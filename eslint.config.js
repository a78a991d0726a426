// Files that end in .mjs are older than these checks, or are libraries of others. New files end in .js.
import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["**/*.mjs", "**/*.d.*ts", ".cache/", ".venv/", "dist/"] },
  js.configs.recommended,
  {
    rules: {
      eqeqeq: ["error", "smart"],
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-unused-vars": ["error", { argsIgnorePattern: "^_" }],
      "no-var": "error",
      "prefer-const": "error",
    },
  },
  { files: ["app/**"], languageOptions: { globals: globals.browser } },
  { files: ["**/*.cjs"], languageOptions: { globals: globals.node } },
  { ignores: ["app/**"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
