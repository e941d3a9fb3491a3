-- Argo CD runs this without Lua's string library.
local status = obj.status or {}
local conditions = {}
for _, condition in ipairs(status.conditions or {}) do
  conditions[condition.type] = condition
end
local function isTrue(name)
  return conditions[name] ~= nil and conditions[name].status == "True"
end
local ready = conditions.Ready

-- A role has no status. The MongoDB that lists it reports its problems.
if obj.kind == "ClusterMongoDBRole" then
  return {status = "Healthy", message = ""}
end
if obj.metadata.deletionTimestamp ~= nil then
  return {status = "Progressing", message = status.message or "Waiting for the deletion"}
end
if ready == nil or status.observedGeneration ~= obj.metadata.generation then
  return {status = "Progressing", message = "Waiting for the operator to see this spec"}
end
if isTrue("DataAtRisk") then
  return {status = "Degraded", message = conditions.DataAtRisk.message}
end
if isTrue("DataMissing") then
  return {status = "Degraded", message = conditions.DataMissing.message}
end
if status.phase == "Failed" or status.phase == "Unsupported" then
  return {status = "Degraded", message = status.message}
end
if ready.reason == "Suspended" then
  return {status = "Suspended", message = status.message}
end
-- A fault that writes survive does not end a change, which may be its repair.
local health = (status.health or {}).state
if health == "Down" or (health == "Degraded" and isTrue("Ready")) then
  return {status = "Degraded", message = (conditions.Available or {}).message}
end
if isTrue("Ready") and (status.health or {}).summary == "BackupFailing" then
  return {status = "Degraded", message = (conditions.BackupReady or {}).message}
end
if isTrue("Ready") then
  return {status = "Healthy", message = status.message or status.phase}
end
if (obj.spec or {}).paused == true then
  return {status = "Suspended", message = status.message}
end
return {status = "Progressing", message = status.message}
