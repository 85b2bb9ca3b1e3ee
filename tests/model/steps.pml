/* STEP(a, b) prints the line "T a b" when a model first goes from state a to another state b. check_model.py compares these
 * lines with a table of transitions. */
hidden byte step_from, step_to;

c_decl {
	static void see(int from, int to)
	{
		static char seen[32][32];
		if (from != to && !seen[from][to])
			printf("T %d %d\n", from, to);
		seen[from][to] = 1;
	}
}

#define STEP(a, b) step_from = a; step_to = b; c_code { see(step_from, step_to); }
