-- A node takes part in one turn at a time. So a job either has a part of one node, or has its nodes to itself.

local function given(value, unset)
    return value ~= nil and value ~= unset and value or nil
end

-- A job that names nodes and no CPUs, like `sbatch -N 1`, means whole ones.
local function fits_into_one_node(job, partition)
    local nodes = given(job.min_nodes, slurm.NO_VAL)
    local cpus = given(job.min_cpus, slurm.NO_VAL) or 1
    local per_task = given(job.cpus_per_task, slurm.NO_VAL16)
    local tasks = given(job.num_tasks, slurm.NO_VAL) or given(job.ntasks_per_node, slurm.NO_VAL16)

    if job.req_nodes and job.req_nodes:find("[,%[]") then
        return false
    end
    if nodes and (nodes > 1 or not (tasks or per_task)) then
        return false
    end
    return math.max(cpus, (tasks or 1) * (per_task or 1)) <= partition.total_cpus / partition.total_nodes
end

function slurm_job_submit(job, partitions)
    if (given(job.het_job_offset, slurm.NO_VAL) or 0) > 0 then
        slurm.log_user("the parts of a heterogeneous job wouldn't get one turn: submit them as one job")
        return slurm.ERROR
    end
    if fits_into_one_node(job, partitions.batch) then
        job.min_nodes, job.max_nodes = 1, 1
    else
        job.shared = 0
    end
    return slurm.SUCCESS
end

function slurm_job_modify(change)
    if (given(change.min_nodes, slurm.NO_VAL) or 1) > 1 then
        change.shared = 0
    end
    return slurm.SUCCESS
end
